// Compiled, never run.
import { Election, LockManager, editingDraft, editingTurn, editorList, http } from "tenure/http";
import { Fence, memory } from "tenure/memory";
import { PostgresDocuments } from "tenure/postgres";
import { lockEndpoint } from "tenure/server";

const locks = lockEndpoint(memory(), { authorize: async ({ headers }, name) => name === "doc" && headers.get("User") });
export const POST: (request: Request) => Promise<Response> = locks;
// @ts-expect-error: nothing is allowed by default.
lockEndpoint(memory(), {});
// @ts-expect-error: `true` is no user.
lockEndpoint(memory(), { authorize: () => true });

const store = http("/locks");
const proof: string = await new Election(store, "doc").campaign("", store.proof);
await new LockManager(store).requestAll(["a", "b"], (leases) => store.proof(leases.get("a")));
new Fence().admit(await locks.verify({ id: "7" }, "doc", proof));

const turn = editingTurn(store, "doc", { load: async (_proof, { aborted }) => ({ aborted }) });
export const aborted: boolean | undefined = turn.getSnapshot().loaded?.aborted;
export const handlers: ((event: Event) => void)[] = [turn.edit, turn.takeOver, turn.touch, turn.done];
export const written: number = await turn.save(async (proof) => proof.length);
editorList(store, ["doc"]).subscribe(({ editors }) => editors["doc"] && turn.takeOver(editors["doc"]));
// @ts-expect-error: nothing would raise the fence.
editingTurn(store, "doc", {});
export const numbered: number = await turn.save((_proof, number) => number);

const post = (request: object, init: RequestInit) => fetch("/doc", { ...init, body: JSON.stringify(request) });
const draft = editingDraft(store, "doc", { load: post, save: post });
export const text: string | undefined = draft.getSnapshot().conflict?.value;
export const draftHandlers: ((event: Event) => void)[] = [draft.edit, draft.takeOver, draft.done];
editingDraft(store, "doc", { load: async () => ({ title: "" }), save: post }).change({ title: "a" });
// @ts-expect-error: the value is a string.
draft.change(7);

const documents = new PostgresDocuments({ query: async () => ({ rows: [] }) }, "documents", "body");
await documents.save("1", await locks.verify("7", "doc", proof), 1, await documents.read("1"));
await locks.release("7", "doc", proof);
