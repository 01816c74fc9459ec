// A Worker that runs the test case that a request names.
import assert from "node:assert/strict";

import { DurableObjectFence, LockManager, LockObject, durableObject, redis } from "tenure";

import { cases } from "../behaviour/cases.mjs";
import { quiet, sleep } from "../behaviour/helpers.mjs";

export { LockObject };

/** A lock object that can be reset, as a deployment does. */
export class KeyValueLockObject extends LockObject {
  constructor(state) {
    super(state);
    this.state = state;
  }

  fetch(request) {
    return request.method === "DELETE" ? this.state.abort() : super.fetch(request);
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

  async misuse(env) {
    assert.throws(() => durableObject(env.MISSING), /binding/);
    await assert.rejects(new LockManager(durableObject(env.ORDERS)).acquire("a"), /class LockObject/);
    const stub = env.LOCKS.get(env.LOCKS.idFromName("a"));
    const body = JSON.stringify({ kind: "acquire", nonce: "1", ttl: "for ever" });
    assert.equal((await stub.fetch("https://tenure.invalid/v1", { method: "POST", body })).status, 400);
  },
};

export default {
  async fetch(request, env) {
    const { store, name } = await request.json();
    try {
      await (store ? cases[name](() => stores[store](env), name) : others[name](env));
      return new Response("ok");
    } catch (error) {
      return new Response(`${error.stack}\n${error.cause?.stack}`, { status: 500 });
    }
  },
};
