// What Durable Objects keep in their storage. Deployed objects hold records like these, so never change a sample.
import assert from "node:assert/strict";
import { test } from "node:test";

import { DurableObjectFence, LockManager, LockObject, durableObject } from "tenure/durable-object";

const LOCK_KEY = "__tenure:1:lock";
const NOW = 1_700_000_000_000;
const TTL = 30_000;
const once = { ifAvailable: true };

// Clients send a nonce without its leading zeros.
const ALICE = "123456789abcdef0123456789abcdef";
const BOB = "fedcba9876543210fedcba9876543210";

/** An object only compares the start of a holder record. endpoint-records.test.mjs has a whole one. */
const MARK = `tenure:1:nonce=0${ALICE}&takeable=1&`;
const HOLDER = `${MARK}user=Alice`;

const acquire = { kind: "acquire", nonce: ALICE, ttl: TTL };
const proclaim = { kind: "proclaim", nonce: ALICE, edition: 3, value: "10.0.0.7 é" };
const release = { kind: "release", nonce: ALICE };

/** The record before each sample's requests. */
const FREE = { token: 41n, nonce: "", expires: 0 };

/**
 * The `requests` write the `record`, and are those that released clients send. An object that starts with the record
 * gives the `replies`, in this order.
 */
const LOCKS = {
  "a released lock": {
    requests: [acquire, proclaim, release],
    record: { token: 42n, nonce: "", expires: 0 },
    replies: [[{ kind: "read" }, { kind: "gone" }]],
  },
  "a held lock": {
    requests: [acquire],
    record: { token: 42n, nonce: "123456789abcdef0123456789abcdef", expires: 1_700_000_030_000 },
    replies: [
      [{ kind: "inspect" }, { kind: "busy", token: "42", remaining: TTL, shared: false }],
      [{ ...release, nonce: BOB }, { kind: "gone" }],
      [{ kind: "renew", nonce: ALICE, ttl: TTL }, { kind: "renewed" }],
      [release, { kind: "released" }],
    ],
  },
  "a leader's renewed lock": {
    requests: [acquire, proclaim, { kind: "renew", nonce: ALICE, ttl: 2 * TTL }],
    record: {
      token: 42n,
      nonce: "123456789abcdef0123456789abcdef",
      expires: 1_700_000_060_000,
      leader: { edition: 3, value: "10.0.0.7 é" },
    },
    replies: [
      [
        { kind: "look" },
        { kind: "leader", nonce: ALICE, token: "42", remaining: 2 * TTL, edition: 3, value: "10.0.0.7 é" },
      ],
      [{ ...proclaim, edition: 2 }, { kind: "gone" }],
    ],
  },
  "a page's lock": {
    requests: [acquire, { kind: "record", nonce: ALICE, token: "42", holder: HOLDER }],
    record: {
      token: 42n,
      nonce: "123456789abcdef0123456789abcdef",
      expires: 1_700_000_030_000,
      holder: "tenure:1:nonce=0123456789abcdef0123456789abcdef&takeable=1&user=Alice",
    },
    replies: [
      [
        { kind: "read" },
        { kind: "held", nonce: ALICE, token: "42", remaining: TTL, expires: NOW + TTL, holder: HOLDER },
      ],
      [
        { kind: "takeOver", nonce: BOB, ttl: TTL, from: ALICE, token: "42", mark: MARK },
        { kind: "granted", token: "43" },
      ],
    ],
  },
  "a lock with two readers": {
    requests: [
      { kind: "acquireShared", nonce: ALICE, ttl: 2 * TTL },
      { kind: "acquireShared", nonce: BOB, ttl: TTL },
    ],
    record: {
      token: 43n,
      nonce: "readers",
      expires: 1_700_000_060_000,
      readers:
        "shared:1 0123456789abcdef0123456789abcdef:42:1700000060000000" +
        " fedcba9876543210fedcba9876543210:43:1700000030000000",
    },
    replies: [
      [
        { kind: "acquireShared", nonce: BOB, ttl: TTL },
        { kind: "granted", token: "43" },
      ],
      [{ kind: "releaseShared", nonce: ALICE }, { kind: "released" }],
      [{ kind: "inspect" }, { kind: "busy", token: "43", remaining: TTL, shared: true }],
      [{ kind: "releaseShared", nonce: BOB }, { kind: "released" }],
      [{ kind: "inspect" }, { kind: "gone" }],
    ],
  },
};

/** The object and the storage of the job `nightly`, once its period that ends at 1,700,003,600 s is done. */
const PERIOD = { object: "nightly~done", storage: { "__tenure:1:fence": 1_700_003_600n } };

/** An application's own storage, with a `DurableObjectFence` for the resource `orders`. */
const FENCED = { "__tenure:1:fence:orders": 42n };

/** Like an object's `ctx.storage`, it copies values. */
function storageOf(data) {
  return {
    get: async (key) => structuredClone(data[key]),
    put: async (key, value) => void (data[key] = structuredClone(value)),
  };
}

/** Starts objects at `NOW`. `stored` has the storage of each by its name, and is changed by their writes. */
function deploy(t, stored) {
  const clock = { now: NOW };
  t.mock.method(Date, "now", () => clock.now);

  const objects = new Map();
  function fetch(name, url, init) {
    stored[name] ??= {};
    if (!objects.has(name)) objects.set(name, new LockObject({ storage: storageOf(stored[name]) }));
    return objects.get(name).fetch(new Request(url, init));
  }

  async function send(message) {
    const response = await fetch("job", "https://tenure.invalid/v1", { method: "POST", body: JSON.stringify(message) });
    assert.equal(response.headers.get("Tenure-Protocol"), "1");
    return response.json();
  }

  const namespace = { idFromName: (name) => name, get: (name) => ({ fetch: (url, init) => fetch(name, url, init) }) };
  const locks = new LockManager(durableObject(namespace));
  // A lease that was granted by mistake would keep the process running.
  t.after(() => locks.close());
  return { clock, send, locks };
}

for (const [title, { requests, record, replies }] of Object.entries(LOCKS)) {
  test(`${title} is written as its sample`, async (t) => {
    const stored = { job: { [LOCK_KEY]: FREE } };
    const { send } = deploy(t, stored);
    for (const request of requests) await send(request);
    assert.deepEqual(stored, { job: { [LOCK_KEY]: record } });
  });

  test(`the sample of ${title} is read whole`, async (t) => {
    const { send } = deploy(t, { job: { [LOCK_KEY]: record } });
    for (const [request, reply] of replies) assert.deepEqual(await send(request), reply, request.kind);
  });

  test(`after the sample of ${title}, the next token is granted once it has ended`, async (t) => {
    const { clock, locks } = deploy(t, { job: { [LOCK_KEY]: record } });
    if (record.expires > NOW) {
      clock.now = record.expires - 1;
      assert.equal(await locks.acquire("job", once), null);
      if (!record.readers) assert.equal(await locks.acquire("job", { ...once, mode: "shared" }), null);
      clock.now = record.expires;
    }
    assert.equal(await locks.request("job", once, (lease) => lease?.token), record.token + 1n);
  });
}

test("a period is written as its sample, which keeps the job from running again", async (t) => {
  const run = (locks, start) => locks.request("nightly", { period: { start, end: start + 3_600_000 } }, Boolean);

  const stored = {};
  assert.equal(await run(deploy(t, stored).locks, NOW), true);
  assert.deepEqual(stored[PERIOD.object], PERIOD.storage);

  const { locks } = deploy(t, { [PERIOD.object]: { ...PERIOD.storage } });
  assert.equal(await run(locks, NOW), false);
  assert.equal(await run(locks, NOW + 3_600_000), true);
});

test("a fence is written as its sample, which refuses an older token", async () => {
  const stored = {};
  await new DurableObjectFence(storageOf(stored), "orders").install(42n);
  assert.deepEqual(stored, FENCED);

  const fence = new DurableObjectFence(storageOf({ ...FENCED }), "orders");
  await assert.rejects(fence.write(41n, assert.fail), { name: "StaleTokenError", highest: 42n });
  assert.equal(await fence.write(42n, () => "written"), "written");
});
