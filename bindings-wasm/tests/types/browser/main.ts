// Compiled, never run.
import { LockManager, StoreError } from "tenure";

export * from "tenure/cloudflare";
export * from "tenure/election";
export * from "tenure/quorum";
export * from "tenure/server";
export { http } from "tenure/http";
export * from "tenure/slim";

const locks = new LockManager("etcd://localhost:2379", {
  onError: (error, { lock }) => console.log(lock, error instanceof StoreError ? error.kind : error.message),
});
export const mode: Promise<LockMode> = locks.request("nightly", (lease) => (lease satisfies Lock).mode);
export const read: Promise<LockMode> = locks.request(
  "orders",
  { mode: "shared" },
  (lease) => (lease satisfies Lock).mode,
);
