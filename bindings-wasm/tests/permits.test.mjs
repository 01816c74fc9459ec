// Semaphores whose permit is one request, and crowds of local waiters, on Redis and PostgreSQL.
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe, test } from "node:test";

import pg from "pg";
import { LockManager, postgres, redis } from "tenure";
import { breakLock, identify, status } from "tenure/admin";

import { deferred, quiet, sleep, until } from "./behaviour/helpers.mjs";

// Hooks run in order, and the pool must close before its server.
after(() => pool.end());
const { command, startCluster, startPostgres, startRedis } = await import("./servers.mjs");

const [database, server, cluster] = await Promise.all([startPostgres(), startRedis(), startCluster()]);
const pool = new pg.Pool({ connectionString: database.url, max: 4 });
await postgres(pool).init();

const timeout = { timeout: 120_000 };
const ifAvailable = true;
const range = (length) => Array.from({ length }, (_, number) => number);

/** No renewal falls into a test, so that requests can be counted. */
const manager = (store, options) => new LockManager(store, { ttl: 3_600_000, ...options });

/** Returns a client that takes a slot and the shared hold one after the other, as a store with another `ask` does. */
const apart = (store) => ({ ...store, ask: (call) => store.ask(call) });

/** Returns the requests that are made from now on, on the connection of a store, about `names` and their parts. */
function requestsOf({ backend }, ...names) {
  const [target, sent] = [backend.redis ?? backend.postgres, []];
  const run = target.run.bind(target);
  target.run = (operation, question, ...rest) => {
    if (names.includes(`${question?.name ?? question?.lock ?? question}`.split("~")[0])) sent.push(question);
    return run(operation, question, ...rest);
  };
  return sent;
}

const cases = {
  async "a crowd needs two requests for each grant"(connect) {
    const store = connect();
    await manager(store).request("crowd", { limit: 1 }, () => {});
    for (const [tasks, limit] of [
      [100, 4],
      [200, 128],
    ]) {
      const [sent, busy] = [requestsOf(store, "crowd"), new Set()];
      const use = async ({ slot, readToken }) => {
        assert.ok(slot < limit && !busy.has(slot));
        busy.add(slot);
        await sleep(1);
        busy.delete(slot);
        return readToken;
      };
      const tokens = await Promise.all(range(tasks).map(() => manager(store).request("crowd", { limit }, use)));
      assert.equal(new Set(tokens).size, tasks);
      // A slow server can make a few requests time out.
      assert.ok(sent.length >= 2 * tasks && sent.length < 3 * tasks, `${sent.length} requests`);
    }
  },

  async "a permit is a slot and a reader, and yields to the turnstile and the queue"(connect) {
    const [store, limit] = [connect(), 2];
    const [ours, theirs] = [manager(store), manager(apart(connect()))];
    const [first, second] = [await theirs.acquire("a", { limit }), await ours.acquire("a", { limit })];
    assert.equal(first.slot + second.slot, 1);
    const slot = `a~slot~${second.slot}`;
    assert.equal((await status(store, slot)).holders[0].token, second.token);
    const readers = (await status(store, "a")).holders.map(({ token }) => token);
    assert.deepEqual(new Set(readers), new Set([first.readToken, second.readToken]));
    const held = [
      { name: slot, mode: "exclusive" },
      { name: "a", mode: "shared" },
    ];
    assert.deepEqual(await ours.query(), { held, pending: [] });
    assert.equal(await ours.acquire("a", { limit, ifAvailable }), null);
    await first.release();
    assert.equal(await theirs.acquire("a", { ifAvailable }), null);
    const tried = () => ours.request("a", { limit, ifAvailable }, Boolean);
    assert.equal(await theirs.request("a~turnstile", tried), false);
    // The holder of the queue may be dead, so it holds off only those who can wait.
    await theirs.request("a~queue~2", async () => {
      await assert.rejects(ours.acquire("a", { limit, signal: AbortSignal.timeout(200) }), { name: "TimeoutError" });
      assert.equal(await tried(), true);
    });
    assert.equal(await second.release(), true);
    assert.deepEqual([(await status(store, slot)).held, (await status(store, "a")).held], [false, false]);
  },

  async "a waiting permit does not hold back its manager's readers"(connect) {
    const [holder, locks] = [await manager(connect()).acquire("b", { limit: 1 }), manager(connect())];
    const waiting = locks.request("b", { limit: 1 }, () => {});
    assert.equal(await locks.request("b", { mode: "shared", ifAvailable }, Boolean), true);
    await Promise.all([holder.release(), waiting]);
  },

  async "the release of a slot, the queue, the turnstile or the name wakes the waiter"(connect) {
    const [store, controller] = [connect(), new AbortController()];
    let hints = 0;
    const call = { lock: "c", request: { kind: "watch", nonce: 1n }, signal: controller.signal, hint: () => hints++ };
    await store.sharing.permits.open("c", 20, 0).ask(call);
    await until(() => hints > 0);
    for (const name of ["c~slot~19", "c~queue~20", "c~turnstile", "c"]) {
      const before = hints;
      await manager(store).request(name, () => {});
      await until(() => hints > before);
    }
    controller.abort();
  },

  async "a waiter of another client is not overtaken by a local one"(connect) {
    const [store, order] = [connect(), []];
    const first = await manager(store).acquire("d", { limit: 1 });
    const use = (client, label) => manager(client).request("d", { limit: 1 }, () => order.push(label));
    const waiting = [use(store, "local"), use(connect(), "remote")];
    let queue;
    await until(async () => (queue = await status(store, "d~queue~1")).held);
    // It is 3 s, unless a request was slow.
    assert.ok(queue.holders[0].remaining <= 16_000, `${queue.holders[0].remaining} ms`);
    await Promise.all([first.release(), ...waiting]);
    assert.deepEqual(order, ["remote", "local"]);
    assert.equal((await status(store, "d~queue~1")).held, false);
  },

  async "a permit that loses one part keeps the other until its work ends"(connect) {
    const store = connect();
    const check = async (name, brokenPart, otherPart) => {
      const [work, broken, other] = [deferred(), name + brokenPart, name + otherPart];
      const request = manager(store, { ttl: 12_000 }).request(name, { limit: 1 }, async (permit) => {
        await breakLock(store, broken, brokenPart ? permit.token : permit.readToken);
        await work.promise;
      });
      await assert.rejects(request, { name: "LeaseLostError", reason: "gone" });
      assert.equal((await status(store, other)).held, true);
      return work;
    };
    const works = await Promise.all([check("e", "~slot~0", ""), check("f", "", "~slot~0")]);
    const sent = requestsOf(store, "e", "f");
    for (const work of works) work.resolve();
    await until(() => sent.filter(({ request }) => request?.kind === "release").length === 2);
    await until(async () => !(await status(store, "e")).held && !(await status(store, "f~slot~0")).held);
  },

  async "a permit identifies itself for both parts"(connect) {
    const store = connect();
    const sent = requestsOf(store, "{g}");
    // With a hash tag, the records of both are named alike.
    await manager(identify(store, { label: "export" })).request("{g}", { limit: 1 }, async (permit) => {
      assert.ok(sent.some((question) => question.permit));
      for (const [name, token] of Object.entries({ "{g}~slot~0": permit.token, "{g}": permit.readToken })) {
        const holder = async () => (await status(store, name)).holders[0];
        await until(async () => (await holder()).label === "export");
        assert.equal((await holder()).token, token);
      }
    });
  },

  async "the command shares the limit"(connect, address) {
    const locks = manager(connect());
    const run = (...program) => command("run", "--store", address, "--no-wait", "--limit", "2", "h", "--", ...program);
    const holder = run("sh", "-c", "echo; cat");
    try {
      await Promise.race([once(holder.child.stdout, "data"), holder.status.then(() => assert.fail(holder.errors()))]);
      await locks.request("h", { limit: 2 }, async () => {
        assert.equal(await locks.acquire("h", { limit: 2, ifAvailable }), null);
        assert.equal(await run("true").status, 75);
      });
    } finally {
      holder.child.stdin.end();
    }
    assert.equal(await holder.status, 0);
  },

  async "readers beyond the list's size send nothing"(connect) {
    const store = connect();
    const locks = manager(store);
    const held = await Promise.all(range(128).map(() => locks.acquire("i", { mode: "shared" })));
    const sent = requestsOf(store, "i");
    const last = locks.acquire("i", { mode: "shared" });
    assert.deepEqual((await locks.query()).pending, [{ name: "i", mode: "shared" }]);
    await sleep(20);
    assert.deepEqual(sent, []);
    await held.pop().release();
    await Promise.all([...held, await last].map((reader) => reader.release()));
  },
};

const prefixed = `${server.url}?prefix=shop:&tokens=counter`;
const stores = {
  Redis: [() => redis(server.url, quiet), server.url],
  "Redis with a prefix": [() => redis(prefixed, quiet), prefixed],
  PostgreSQL: [() => postgres(pool, quiet), database.url],
};

for (const [title, [connect, address]] of Object.entries(stores)) {
  describe(title, { concurrency: 2 }, () => {
    for (const [behaviour, check] of Object.entries(cases)) {
      test(`${title}: ${behaviour}`, timeout, () => check(connect, address));
    }
  });
}

test("a cluster, and a user who may not name every key, get permits without an error", timeout, async () => {
  await server.cli(..."ACL SETUSER app on >x ~j ~j~slot~* ~j~turnstile ~__tenure:* &* +@all".split(" "));
  for (const url of [`redis://app:x@127.0.0.1:${server.port}`, cluster[0].url]) {
    const errors = [];
    const locks = manager(redis(url, quiet), { onError: (error) => errors.push(error) });
    const held = [await locks.acquire("j", { limit: 2 }), await locks.acquire("j", { limit: 2, ifAvailable })];
    assert.deepEqual([held[0].slot + held[1].slot, errors], [1, []]);
    for (const permit of held) assert.equal(await permit.release(), true);
  }
});
