// Compiled, never run.
import { Election, LockManager, http } from "tenure/http";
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
