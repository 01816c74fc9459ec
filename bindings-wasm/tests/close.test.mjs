// `close` on managers, elections and stores.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { execPath } from "node:process";
import { describe, test } from "node:test";
import { promisify } from "node:util";

import { Redis } from "ioredis";
import pg from "pg";
import { LockManager, RedisFence, etcd, fromFunction, postgres, redis, redlock } from "tenure";
import { list } from "tenure/admin";
import { Election } from "tenure/election";

import { deferred, quiet, until } from "./behaviour/helpers.mjs";
import { fencedMemory, memory } from "./portable/memory-store.mjs";
import { startEtcd, startPostgres, startRedis } from "./servers.mjs";

const limit = { timeout: 60_000 };
const [database, { host }, ...servers] = await Promise.all([
  startPostgres(),
  startEtcd(),
  ...[1, 2, 3].map(() => startRedis()),
]);
const [server] = servers;
const denied = { name: "LeaseDeniedError", reason: "cancelled", message: /was closed/ };
const lost = { name: "LeaseLostError", message: /was closed/ };
const long = { ttl: 600_000, ...quiet };
const never = () => new Promise(() => {});
const isFree = (store, name) => new LockManager(store).request(name, { ifAvailable: true }, Boolean);

const forms = {
  exclusive: (locks, run) => locks.request("a", run),
  permit: (locks, run) => locks.request("a", { limit: 1, slotsOnly: true }, run),
  "multi-lock": (locks, run) => locks.requestAll(["a", "b"], run),
  "time limit": (locks, run) => locks.request("a", { atMost: 600_000 }, run),
  period: (locks, run) => locks.request("a", { oncePer: 60_000 }, run),
};

for (const [form, request] of Object.entries(forms)) {
  test(`${form}: close signals the loss, ends the wait, and sends nothing for the lease`, limit, async () => {
    const [store, started, work] = [fencedMemory(), deferred(), deferred()];
    const [holder, waiter] = [new LockManager(store, long), new LockManager(store, long)];
    const holding = assert.rejects(
      request(holder, (lease) => (started.resolve(lease), work.promise)),
      lost,
    );
    const lease = await started.promise;
    const held = [...store.holders.keys()];
    const waits = [holder, waiter, waiter].map((locks) => assert.rejects(request(locks, assert.fail), denied));
    await Promise.all([waiter.close(), waits[1], waits[2]]);
    lease.check();

    const nonces = held.map((name) => store.holders.get(name).nonce);
    const sent = [];
    store.fault = ({ kind, nonce }) => void (nonces.includes(nonce) && sent.push(kind));
    lease.signal.addEventListener("abort", () => lease.release());
    const closing = holder[Symbol.asyncDispose]();
    assert.throws(() => lease.check(), lost);
    assert.ok(lease.signal.aborted);
    await Promise.all([closing, holding, waits[0], holder.close()]);
    work.resolve();
    assert.equal(await lease.release(), false);
    await assert.rejects(request(holder, assert.fail), denied);
    assert.deepEqual([sent, [...store.holders.keys()]], [[], held]);
    assert.deepEqual(await holder.query(), { held: [], pending: [] });
  });
}

test("close releases what no work has used, and finishes a release", limit, async () => {
  const [store, checking] = [fencedMemory(), deferred()];
  const other = await new LockManager(store, long).acquire("b");
  const locks = new LockManager(store, long);
  store.fenceFault = () => (checking.resolve(), never());
  const waits = [locks.acquireAll(["a", "b"]), locks.acquire("job", { oncePer: 60_000 })];
  const lease = await locks.acquire("c");
  await checking.promise;
  await until(() => store.holders.has("a"));
  const released = lease.release();
  await Promise.all([locks.close(), ...waits.map((wait) => assert.rejects(wait, denied))]);
  assert.deepEqual([[...store.holders.keys()], await released], [["b"], true]);
  await other.release();
});

test("close does not wait for a silent store, and aborts its calls", limit, async () => {
  const [{ ask }, signals] = [memory(), []];
  const store = fromFunction((call) => (signals.length > 0 ? (signals.push(call.signal), never()) : ask(call)));
  const locks = new LockManager(store, long);
  const lease = await locks.acquire("a");
  signals.push(AbortSignal.abort());
  const [released, waiting] = [lease.release(), assert.rejects(locks.acquire("b"), denied)];
  await store.close();
  assert.ok(signals.length > 2 && signals.every(({ aborted }) => aborted));
  assert.deepEqual(await Promise.all([released, waiting]), [false, undefined]);
});

describe("a store's close ends its managers and elections, and leaves the user's client open", () => {
  const stores = {
    Redis: () => () => redis(server.url, quiet),
    "fair Redis": () => () => redis(`${server.url}?queue=fair`, quiet),
    RedLock: () => () =>
      redlock(
        servers.map(({ url }) => url),
        quiet,
      ),
    etcd: () => () => etcd(`http://${host}`, quiet),
    ioredis(t) {
      const client = new Redis(server.url);
      t.after(() => client.quit());
      return () => redis(client, quiet);
    },
    async PostgreSQL(t) {
      const pool = new pg.Pool({ connectionString: database.url });
      t.after(() => pool.end());
      await postgres(pool).init();
      return () => postgres(pool, quiet);
    },
  };
  for (const [name, setUp] of Object.entries(stores)) {
    test(name, limit, async (t) => {
      const connect = await setUp(t);
      const [store, other] = [connect(), connect()];
      const blocker = await new LockManager(other, long).acquire(`${name} busy`);
      const waiting = assert.rejects(new LockManager(store, long).acquire(blocker.name), denied);
      const election = new Election(store, name, long);
      const leading = assert.rejects(election.campaign("here", never), lost);
      const leaders = election.leaders();
      while (!(await leaders.next()).value);
      const observing = assert.rejects(leaders.next(), denied);
      await Promise.all([store.close(), waiting, leading, observing]);
      await store[Symbol.asyncDispose]();
      await assert.rejects(new LockManager(store).acquire("later"), denied);
      await assert.rejects(election.leader(), denied);
      assert.equal(await isFree(other, name), false);
      await blocker.release();
      await other.close();
    });
  }
});

test("only the opener of a connection closes it", limit, async () => {
  const own = await startRedis();
  const connections = async () => (await own.cli("client", "list")).split("\n").length - 1;
  const store = redis(own.url, quiet);
  const [borrower, opener] = [new LockManager(store), new LockManager(own.url, long)];
  const election = new Election(own.url, "office", quiet);
  await Promise.all([borrower.acquire("a"), election.leader()]);
  const waiting = assert.rejects(opener.acquire("a"), denied);
  await until(async () => (await connections()) === 4);
  await Promise.all([borrower.close(), opener.close(), election.close(), waiting]);
  await until(async () => (await connections()) === 1);
  assert.equal(await isFree(store, "b"), true);
  await store.close();
  await assert.rejects(new RedisFence(store, "orders").install(1n), /the store was closed/);
  await assert.rejects(async () => list(store)[Symbol.asyncIterator]().next(), /the store was closed/);
  await until(async () => (await connections()) === 0);
});

test("Node exits after close, with leases and waits", limit, async () => {
  const program = `import { LockManager } from "tenure";
    for (const url of process.argv.slice(1)) {
      const [first, second] = [1, 2].map(() => new LockManager(url, { ttl: 600_000, onWarning() {} }));
      await first.acquire("exit", { atMost: 500_000 });
      const waiting = second.acquire("exit").catch((error) => console.log(error.name));
      await second.acquire("exit 2", { mode: "shared" });
      await Promise.all([first.close(), second.close(), waiting]);
    }`;
  const args = ["--input-type=module", "--eval", program, server.url, `etcd://${host}`];
  const { stdout } = await promisify(execFile)(execPath, args, { cwd: import.meta.dirname, timeout: 50_000 });
  assert.equal(stdout, "LeaseDeniedError\n".repeat(2));
});

test("close lets a record that has begun finish, and releases its lock", limit, async (t) => {
  // The bound of the clean-up cannot pass, however slow the machine is.
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  const [plain, written] = [fencedMemory(), deferred()];
  let wait;
  const store = { ...plain, raiseFence: async (...offer) => (await wait, plain.raiseFence(...offer)) };
  const job = { period: { start: 1_000, end: 2_000 }, due: 1_000 };
  const locks = new LockManager(store, long);
  const turn = await locks.acquire("a", job);
  wait = written.promise;
  const [done, closing] = [turn.done(), locks.close()];
  written.resolve();
  assert.deepEqual(await Promise.all([done, closing]), [true, undefined]);
  assert.equal(await new LockManager(store).acquire("a", job), null);
});

test("no callback starts after close, whenever that comes", limit, async () => {
  for (let ticks = 0; ticks < 100; ticks++) {
    const locks = new LockManager(memory(), long);
    let [isClosed, startedLate] = [false, false];
    const request = locks.request("a", () => void (startedLate = isClosed)).catch(() => {});
    for (let tick = 0; tick < ticks; tick++) await undefined;
    isClosed = true;
    await Promise.all([locks.close(), request]);
    assert.equal(startedLate, false, `after ${ticks} microtasks`);
  }
});
