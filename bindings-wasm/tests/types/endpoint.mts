// Compiled, never run.
import { Election, LockManager, editingTurn, editorList, http } from "tenure/http";
import { Fence, memory } from "tenure/memory";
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
