// The Worker of versions.test.mjs. `released/durable-object` has the object and the store of release 026fe1e.
import assert from "node:assert/strict";

import { LockManager, LockObject, durableObject } from "tenure/durable-object";

import { intercepted, until } from "../behaviour/helpers.mjs";
import { LockObject as OldObject } from "../released/durable-object/object.ts";
import { durableObject as oldStore } from "../released/durable-object/store.ts";

export { LockObject, OldObject };

const once = { ifAvailable: true };
const shared = { mode: "shared" };
const current = (namespace) => new LockManager(durableObject(namespace), { onError() {} });
const old = (namespace) => new LockManager(oldStore(namespace));

/** Both versions on one storage, as before and after a deployment. */
export class Deployed {
  constructor(state) {
    this.versions = { old: new OldObject(state), current: new LockObject(state) };
  }

  fetch(request) {
    return this.versions[request.headers.get("Version")].fetch(request);
  }
}

const deployed = ({ DEPLOYED: namespace }, version) => ({
  idFromName: (name) => namespace.idFromName(name),
  get: (id) => ({
    fetch: (url, init) => namespace.get(id).fetch(url, { ...init, headers: { ...init.headers, Version: version } }),
  }),
});

const cases = {
  async rollback(env) {
    const [before, after] = [deployed(env, "old"), deployed(env, "current")];
    const writer = await old(before).acquire("a");
    assert.equal(await current(after).acquire("a", { ...shared, ...once }), null);
    await writer.release();
    const readers = await Promise.all([1, 2].map(() => current(after).acquire("a", shared)));
    for (const reader of readers) {
      for (const locks of [old(before), old(after), current(before)])
        assert.equal(await locks.acquire("a", once), null);
      assert.equal(await reader.release(), true);
    }
    assert.equal(await old(before).request("a", once, (lease) => lease.token), 4n);
  },

  async refusal({ OLD }) {
    for (const options of [shared, { ...shared, ...once }, { limit: 1 }]) {
      await assert.rejects(current(OLD).acquire("b", options), /readers.*deploy LockObject from a current version/);
    }
    assert.equal(await old(OLD).request("b", once, (lease) => lease.token), 1n);
    assert.equal(await old(OLD).request("b", { limit: 1, slotsOnly: true, ...once }, Boolean), true);
  },

  async semaphores({ OLD, LOCKS }) {
    const slots = { limit: 2, slotsOnly: true };
    for (const [namespace, options] of [
      [OLD, slots],
      [LOCKS, { limit: 2 }],
    ]) {
      const acquire = [
        (extra) => old(namespace).acquire("c", { ...slots, ...extra }),
        (extra) => current(namespace).acquire("c", { ...options, ...extra }),
      ];
      const permits = await Promise.all(acquire.map((one) => one()));
      assert.deepEqual(await Promise.all(acquire.map((one) => one(once))), [null, null]);
      const waiting = acquire.map((one) => one());
      await Promise.all(permits.map((permit) => permit.release()));
      const next = await Promise.all(waiting);
      assert.deepEqual(next.map(({ slot }) => slot).toSorted(), [0, 1]);
      await Promise.all(next.map((permit) => permit.release()));
    }
  },

  async wakeUps({ OLD, LOCKS }) {
    for (const [store, namespace, isWoken] of [
      [oldStore, LOCKS, true],
      [durableObject, LOCKS, true],
      [durableObject, OLD, false],
    ]) {
      const holder = await current(namespace).acquire("d");
      let [watches, hints] = [false, 0];
      const around = async ({ kind }, send) => {
        // Once it watches, only a wake-up lets the waiter go on.
        if (watches && isWoken && kind === "acquire") await until(() => hints > 0);
        const reply = await send();
        watches ||= kind === "watch";
        return reply;
      };
      const waiting = new LockManager(intercepted(store(namespace), around, () => hints++)).request("d", Boolean);
      await until(() => watches);
      await holder.release();
      if (isWoken) await until(() => hints > 0);
      assert.equal(await waiting, true);
    }
  },
};

export default {
  async fetch(request, env) {
    try {
      await cases[await request.text()](env);
      return new Response("ok");
    } catch (error) {
      return new Response(`${error.stack}\n${error.cause?.stack}`, { status: 500 });
    }
  },
};
