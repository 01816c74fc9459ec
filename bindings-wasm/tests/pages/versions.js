// The Worker of versions.test.mjs. `released/durable-object` has the object and the store of release 026fe1e, and
// `released/racing-object` those of 9b7d45d2.
import assert from "node:assert/strict";

import { LockManager, LockObject, durableObject } from "tenure/durable-object";

import { intercepted, sleep, until } from "../behaviour/helpers.mjs";
import { LockObject as OldObject } from "../released/durable-object/object.ts";
import { durableObject as oldStore } from "../released/durable-object/store.ts";
import { LockObject as RacingObject } from "../released/racing-object/object.ts";
import { durableObject as racingStore } from "../released/racing-object/store.ts";

export { LockObject, OldObject, RacingObject };

const once = { ifAvailable: true };
const shared = { mode: "shared" };
const current = (namespace) => new LockManager(durableObject(namespace), { onError() {} });
const old = (namespace) => new LockManager(oldStore(namespace));
const racing = (namespace) => new LockManager(racingStore(namespace));

/** Returns `namespace`, and adds the kinds of each request and its reply to `log`. */
const logged = (namespace, log) => ({
  idFromName: (name) => namespace.idFromName(name),
  get: (id) => ({
    async fetch(url, init) {
      const { kind } = JSON.parse(init.body);
      const response = await namespace.get(id).fetch(url, init);
      log.push(kind === "watch" || !response.ok ? kind : `${kind}: ${(await response.clone().json()).kind}`);
      return response;
    },
  }),
});

/** The versions on one storage, as before and after a deployment. */
export class Deployed {
  constructor(state) {
    this.versions = { old: new OldObject(state), racing: new RacingObject(state), current: new LockObject(state) };
  }

  fetch(request) {
    return this.versions[request.headers.get("Version")].fetch(request);
  }
}

const deployed = ({ DEPLOYED: namespace }, version) => ({
  idFromName: (name) => namespace.idFromName(name),
  get: (id) => ({
    fetch(url, init) {
      const Version = typeof version === "function" ? version() : version;
      return namespace.get(id).fetch(url, { ...init, headers: { ...init.headers, Version } });
    },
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

  async withoutQueue({ RACING }) {
    const holder = await racing(RACING).acquire("e");
    const log = [];
    // With such pauses between its polls, only a wake-up lets the waiter go on.
    const polling = { pollFloor: 600e6, pollCeiling: 600e6 };
    const waiting = new LockManager({ ...durableObject(logged(RACING, log)), polling }).request("e", Boolean);
    await until(() => log.length === 3);
    await holder.release();

    assert.equal(await waiting, true);
    assert.deepEqual(log, ["acquire: busy", "watch", "acquire: busy", "acquire: granted", "release: released"]);
  },

  async mixedFleet({ OLD, RACING, LOCKS }) {
    for (const namespace of [OLD, RACING, LOCKS]) {
      const tokens = [];
      const work = async ({ token }) => {
        tokens.push(token);
        await sleep(5);
        assert.equal(tokens.at(-1), token);
      };
      const client = async (manager) => {
        for (let round = 0; round < 3; round++) await manager(namespace).request("f", work);
      };
      await Promise.all([old, racing, current, old, racing, current].map(client));

      const expected = Array.from({ length: 18 }, (_, index) => BigInt(index + 1));
      assert.deepEqual(tokens, expected);
    }
  },

  async racerInQueue({ LOCKS }) {
    const holder = await current(LOCKS).acquire("g");
    const served = [];
    const waits = [];
    for (const [name, manager, sign] of [
      ["first", current, "acquire: queued"],
      ["released", racing, "watch"],
      ["last", current, "acquire: queued"],
    ]) {
      const log = [];
      waits.push(manager(logged(LOCKS, log)).request("g", () => served.push(name)));
      await until(() => log.includes(sign));
    }

    await holder.release();
    await Promise.all(waits);
    assert.deepEqual(served, ["first", "released", "last"]);
  },

  async queueRollback(env) {
    let version = "current";
    const namespace = deployed(env, () => version);
    const holder = await current(namespace).acquire("h");
    const log = [];
    const waiting = current(logged(namespace, log)).request("h", ({ token }) => token);
    await until(() => log.includes("acquire: queued"));

    version = "racing";
    await until(() => log.includes("acquire: busy"));
    await holder.release();
    assert.equal(await waiting, 2n);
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
