// A Worker that runs the test case that a request names.
import assert from "node:assert/strict";

import { DurableObjectFence, LockManager, LockObject, durableObject, redis } from "tenure";

import { cases } from "../behaviour/cases.mjs";
import { quiet, sleep } from "../behaviour/helpers.mjs";
import { groupCases, periodCases, readerCases } from "../behaviour/sharing.mjs";

export { LockObject };

/** A lock object that can be reset, as a deployment does, and whose period's record can be read and changed. */
export class KeyValueLockObject extends LockObject {
  constructor(state) {
    super(state);
    this.state = state;
  }

  async fetch(request) {
    if (request.method === "DELETE") return this.state.abort();
    if (request.method !== "PUT") return super.fetch(request);
    const before = await this.state.storage.get("__tenure:1:fence");
    await this.state.storage.put("__tenure:1:fence", BigInt(await request.text()));
    return new Response(`${before}`);
  }
}

/** An application's own object. */
export class Orders {
  constructor({ storage }) {
    this.storage = storage;
  }

  async fetch(request) {
    if (request.method === "POST") return new Response("something else");
    const fence = () => new DurableObjectFence(this.storage, "orders");
    const add = (token) => {
      return fence().write(token, async () => {
        const seen = (await this.storage.get("writers")) ?? [];
        await sleep(10);
        await this.storage.put("writers", [...seen, token]);
      });
    };
    await fence().install(33n);
    const results = await Promise.allSettled([add(33n), fence().install(34n), add(33n), add(34n), add(34n)]);
    assert.deepEqual(
      results.map(({ reason }) => reason?.highest),
      [undefined, undefined, 34n, undefined, undefined],
    );
    assert.deepEqual(await this.storage.get("writers"), [33n, 34n, 34n]);
    await assert.rejects(fence().install(33n), { name: "StaleTokenError" });
    await new DurableObjectFence(this.storage, "other").install(1n);
    return new Response("ok");
  }
}

const stores = {
  sqlite: (env) => durableObject(env.LOCKS),
  keyValue: (env) => durableObject(env.KEY_VALUE),
  redis: (env) => redis(env.REDIS, quiet),
};

const others = {
  async fence(env) {
    const orders = env.ORDERS.get(env.ORDERS.idFromName("orders"));
    assert.equal(await (await orders.fetch("https://orders.invalid")).text(), "ok");
  },

  async reset({ KEY_VALUE: namespace }) {
    const locks = () => new LockManager(durableObject(namespace));
    const lease = await locks().acquire("reset");
    const held = lease.token;
    const next = locks().request("reset", ({ token }) => token);
    await assert.rejects(
      namespace.get(namespace.idFromName("reset")).fetch("https://lock.invalid", { method: "DELETE" }),
    );
    assert.equal(await locks().acquire("reset", { ifAvailable: true }), null);
    assert.equal(await lease.release(), true);
    assert.equal(await next, held + 1n);
  },

  async record({ KEY_VALUE: namespace }) {
    const period = { start: 1_000_000, end: 2_000_000 };
    const run = () => new LockManager(durableObject(namespace)).request("job", { period }, Boolean);
    const send = (init) => namespace.get(namespace.idFromName("job~done")).fetch("https://lock.invalid", init);
    assert.equal(await run(), true);
    await assert.rejects(send({ method: "DELETE" }));
    assert.equal(await run(), false);
    assert.equal(await (await send({ method: "PUT", body: "1000" })).text(), "2000");
    assert.equal(await run(), true);
  },

  async readerList({ LOCKS: namespace }) {
    const send = async (kind, number, ttl) => {
      const init = { method: "POST", body: JSON.stringify({ kind, nonce: number.toString(16), ttl }) };
      const response = await namespace.get(namespace.idFromName("list")).fetch("https://tenure.invalid/v1", init);
      const reply = await response.json();
      return reply.kind === "granted" ? Number(reply.token) : reply.kind;
    };
    const long = 600_000;
    assert.deepEqual([await send("acquireShared", 1, long), await send("acquireShared", 2, 1)], [1, 2]);
    await sleep(20);
    assert.deepEqual([await send("renewShared", 2, long), await send("renewShared", 1, 1)], ["gone", "renewed"]);
    await sleep(20);
    // A reader's nonce has no power over the exclusive lock, and a repeated request gets the same token.
    const exclusive = [await send("acquire", 1, long), await send("renew", 1, long), await send("release", 1)];
    assert.deepEqual([...exclusive, await send("acquireShared", 1, long)], ["busy", "gone", "gone", 1]);
    await Promise.all(Array.from({ length: 127 }, (_, index) => send("acquireShared", 3 + index, long)));
    assert.equal(await send("acquireShared", 200, long), "busy");
    assert.deepEqual([await send("releaseShared", 1), await send("acquireShared", 200, long)], ["released", 130]);
  },

  async misuse(env) {
    assert.throws(() => durableObject(env.MISSING), /binding/);
    await assert.rejects(new LockManager(durableObject(env.ORDERS)).acquire("a"), /class LockObject/);
    const stub = env.LOCKS.get(env.LOCKS.idFromName("a"));
    const raises = ["0", "-1", "1e3", `${2n ** 63n}`, 5].map((token) => ({ kind: "raise", token }));
    for (const message of [
      { kind: "acquire", nonce: "1", ttl: "for ever" },
      { kind: "acquireShared", nonce: "1" },
      ...raises,
    ]) {
      const body = JSON.stringify(message);
      assert.equal((await stub.fetch("https://tenure.invalid/v1", { method: "POST", body })).status, 400);
    }
  },
};

const everyStore = { ...cases, ...groupCases, ...periodCases, ...readerCases };

export default {
  async fetch(request, env) {
    const { store, name } = await request.json();
    try {
      await (store ? everyStore[name](() => stores[store](env), name) : others[name](env));
      return new Response("ok");
    } catch (error) {
      return new Response(`${error.stack}\n${error.cause?.stack}`, { status: 500 });
    }
  },
};
