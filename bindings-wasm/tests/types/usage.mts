// Compiled, never run: what a user of TypeScript may write, and what must be an error.
import { type LockStatus, breakLock, identify, list, status } from "tenure/admin";
import * as single from "tenure/postgres";
import {
  type HeldLease,
  type LockObject,
  type LockOptions,
  type Output,
  type RequestOptions,
  type Store,
  Fence,
  Lease,
  LeaseLostError,
  LockManager,
  StoreError,
  etcd,
  fromFunction,
  redis,
} from "tenure";
import { type Leader, Election } from "tenure/election";
import { Quorum } from "tenure/quorum";
import { init } from "tenure/slim";

const own: Store = fromFunction(async ({ lock, request }) => {
  if (request.kind !== "acquire") throw new StoreError({ kind: "notSent" }, lock);
  return { kind: "granted", nonce: request.nonce, token: 1n, promise: { kind: "term", term: request.term } };
});
const locks = new LockManager(own, { ttl: 10_000, grace: 1_000 });

const length: number = await locks.request("nightly", async (lease) => `${lease.token}`.length);
const maybe: string | null = await locks.request("nightly", { ifAvailable: true }, (lease) => lease && lease.name);
// @ts-expect-error With `ifAvailable` there may be no lease.
await locks.request("nightly", { ifAvailable: true }, (lease) => lease.token);
// @ts-expect-error So it is where only the running program knows.
await locks.request("nightly", { ifAvailable: length > 6 }, (lease) => lease.token);
await locks.request("orders", { mode: "shared", ttl: 5_000 }, (lease) => lease.readToken satisfies bigint);
// @ts-expect-error A reader has no token for writes.
await locks.request("orders", { mode: "shared" }, (lease) => lease.token);
// @ts-expect-error With `ifAvailable` there may be no reader.
await locks.request("orders", { mode: "shared", ifAvailable: length > 6 }, (lease) => lease.readToken);
(await locks.request("exports", { limit: 4 }, async (permit) => permit.slot + Number(permit.token))) satisfies number;
await locks.requestAll(["a", { name: "b", mode: "shared" }], { ttl: 5_000 }, (leases) => leases.get("a").token);
// @ts-expect-error With `ifAvailable` there may be no leases.
await locks.requestAll(["a", "b"], { ifAvailable: true }, (leases) => leases.signal);
await locks.request("nightly", { atMost: 1_000 }, (lease) => lease.token);
// @ts-expect-error The period may be done.
await locks.request("nightly", { oncePer: 86_400_000 }, (turn) => turn.token);
await (await locks.acquire("nightly", { oncePer: 86_400_000, due: new Date() }))?.done();
await locks.request("monthly", { period: { start: new Date(), end: 0 } }, (turn) => turn?.period.end.getTime());
// @ts-expect-error An explicit period may be done too.
await locks.request("monthly", { period: { start: 0, end: 1_000 } }, (turn) => turn.token);

// A callback that needs no parameter is not called without a lease, and the result is then `null`.
// @ts-expect-error The lock may be held.
(await locks.request("nightly", { ifAvailable: true }, () => 1)) satisfies number;
// @ts-expect-error So it is where only the running program knows.
(await locks.request("nightly", { ifAvailable: length > 6 }, async () => 1)) satisfies number;
// @ts-expect-error So it is if the caller names the result's type.
(await locks.request<number>("nightly", { ifAvailable: true }, () => 1)) satisfies number;
// @ts-expect-error The period may be done.
(await locks.request("nightly", { oncePer: 1_000 }, () => 1)) satisfies number;
// @ts-expect-error There may be no permit.
(await locks.request("exports", { limit: 4, ifAvailable: true }, () => 1)) satisfies number;
// @ts-expect-error One of the locks may be held.
(await locks.requestAll(["a", "b"], { ifAvailable: true }, () => 1)) satisfies number;
// @ts-expect-error Their period may be done.
(await locks.requestAll(["a", "b"], { atLeast: 1_000 }, () => 1)) satisfies number;
(await locks.request("nightly", { oncePer: 1_000 }, async () => 1)) satisfies number | null;
(await locks.request("nightly", { oncePer: 1_000 }, async (turn) => turn !== null)) satisfies boolean;
(await locks.request("nightly", { ifAvailable: true }, (lease) => lease !== null)) satisfies boolean;
(await locks.requestAll(["a", "b"], { ifAvailable: true }, (leases) => leases !== null)) satisfies boolean;
(await locks.request("nightly", { ttl: 5_000 }, () => 1)) satisfies number;
(await locks.request<number>("nightly", { ttl: 5_000 }, () => 1)) satisfies number;
(await locks.request("exports", { limit: 4 }, () => 1)) satisfies number;
(await locks.requestAll(["a", "b"], { ttl: 5_000 }, () => 1)) satisfies number;

declare const mode: "shared" | "exclusive", ms: number | undefined, any: RequestOptions, plain: LockOptions;
await locks.request("orders", { mode }, (lease) => (lease.mode === "shared" ? lease.readToken : lease.token));
await locks.request("orders", any, (lease) => lease?.signal);
await locks.request("orders", plain, (lease) => lease?.token);
await locks.request("orders", { mode: "exclusive", atMost: ms }, (lease) => lease.token);
(await locks.acquire("exports", { limit: ms })).token satisfies bigint;
(await locks.acquire("nightly", { atLeast: ms }))?.token satisfies bigint | undefined;
await locks.requestAll(["a"], { oncePer: ms }, (leases) => leases?.get("a"));
await locks.requestAll(["a"], { atMost: ms }, (leases) => leases.get("a"));
export const wrapper = <Options extends LockOptions>(options: Options) =>
  locks.request("a", options, (lease) => lease?.token);
// @ts-expect-error It may be a reader.
await locks.request("orders", { mode, atMost: 5 }, (lease) => lease.token);
// @ts-expect-error It may be no permit.
(await locks.acquire("exports", { limit: ms })).slot satisfies number;
const job = { oncePer: ms, ttl: 5_000 };
// @ts-expect-error There may be a period, which may be done.
await locks.request("nightly", job, (lease) => lease.token);
// @ts-expect-error So it is with several names.
(await locks.acquireAll(["a"], job)).get("a");
// @ts-expect-error There is no such option.
await locks.request("nightly", { ttl: 5_000, timeout: 5_000 }, () => {});
// This is what Cloudflare's `DurableObjectNamespace<T>` asks of `T`.
export const branded = (object: LockObject): { __DURABLE_OBJECT_BRAND: never } => object;
// @ts-expect-error Nobody can steal a lease.
await locks.request("nightly", { steal: true }, () => {});

{
  await using lease = await locks.acquire("nightly", { signal: AbortSignal.timeout(1_000) });
  const held: HeldLease = lease;
  await fetch("/", { signal: held.signal }).catch((error: unknown) => {
    if (error instanceof LeaseLostError) error.reason satisfies string;
  });
}

{
  const store = redis("redis://localhost");
  await using manager = new LockManager(store);
  await Promise.all([manager.close(), store.close()]);
}

const election = new Election(redis("https://localhost"), "scheduler");
const port: number = await election.campaign("10.0.0.7:8080", async ({ token, signal, proclaim }) => {
  proclaim(`${token}`);
  return signal.aborted ? 80 : 8080;
});
for await (const leader of election.leaders()) leader satisfies Leader | null;

function drive(output: Output): number | undefined {
  switch (output.kind) {
    case "event":
      return output.event.kind === "acquired" ? Number(output.event.token) : undefined;
    case "request":
      return output.request.kind === "renew" ? output.request.term : output.respondBy;
    case "wait":
      return output.until;
  }
}
drive(new Lease({ term: 30_000_000 }).poll());
// @ts-expect-error A token is a bigint.
new Fence().admit(33);
// @ts-expect-error There are two sizes.
new Quorum(4);
init(new WebAssembly.Module(new Uint8Array()));
export const all = [
  length,
  maybe,
  port,
  etcd("http://localhost:2379"),
  redis("https://localhost", { token: "secret" }),
];

export async function administer(client: single.PostgresClient): Promise<LockStatus[]> {
  const store = identify(single.postgres(client), { label: "backup" });
  await store.init();
  const manager: LockManager = new single.LockManager(store);
  await manager.request("a", (lease: single.HeldLease) => breakLock(store, "a", lease.token));
  const locks = [await status(store, "a")];
  for await (const lock of list(store)) locks.push(lock);
  return locks;
}
