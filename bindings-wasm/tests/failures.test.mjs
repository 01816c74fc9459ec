// Nothing waits in silence: mistakes are errors at once, and failures that are retried can be seen.
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { inspect } from "node:util";

import { LeaseDeniedError, LockManager, StoreError, durableObject, etcd, fromFunction, redis } from "tenure";
import { Election } from "tenure/election";

import { inFakeTime } from "./fake-time.mjs";
import { fencedMemory, memory } from "./portable/memory-store.mjs";

const limit = { timeout: 60_000 };
const ignore = () => {};
const cut = new StoreError({ kind: "notSent" }, "the cable is cut");

function failing(error = cut) {
  const store = memory();
  store.fault = () => {
    throw error;
  };
  return store;
}

/** Runs `action`, and returns what it wrote with `console[method]`. */
async function printed(method, action) {
  const [original, lines] = [console[method], []];
  console[method] = (line) => lines.push(line);
  await action().finally(() => (console[method] = original));
  return lines;
}

test("anything that is not a store is a TypeError at once", () => {
  const wrong = [
    undefined,
    null,
    6379,
    [],
    {},
    { get() {}, set() {} },
    { ask: true },
    memory,
    Promise.resolve(memory()),
  ];
  for (const store of wrong) {
    assert.throws(() => new LockManager(store), /^TypeError: expected a store or its URL, but got /);
    assert.throws(() => new Election(store, "office"), TypeError);
  }
  assert.throws(() => new LockManager("localhost"), TypeError);
  assert.throws(() => fromFunction({}), TypeError);
});

test("an invalid option is an error at once, even behind a holder", limit, async () => {
  assert.throws(() => new LockManager(memory(), { ttl: "30s" }), /^TypeError: ttl must be a number of milliseconds/);
  assert.throws(() => new LockManager(memory(), 30_000), /^TypeError: the options must be an object/);
  const locks = new LockManager(memory());
  await locks.request("nightly", async () => {
    for (const ttl of [NaN, -1, Infinity]) await assert.rejects(locks.acquire("nightly", { ttl }), /^RangeError: ttl/);
    await assert.rejects(locks.acquire("nightly", { grace: {} }), /^TypeError: grace/);
    await assert.rejects(locks.acquire("nightly", { grace: 60_000 }), RangeError);
    await assert.rejects(locks.acquire("nightly", { onError: "log" }), /^TypeError: onError/);
    assert.deepEqual((await locks.query()).pending, []);
  });
});

test("an unknown option gets one warning with advice", limit, async () => {
  const warnings = [];
  const onWarning = (message) => warnings.push(message);
  const locks = new LockManager(memory(), { onWarning, atMost: 5 });
  for (const _ of [1, 2]) await locks.request("a", { timeout: 5, retries: undefined, ttl: 60_000 }, ignore);
  await locks.requestAll(["a"], { if_available: true }, ignore);
  await locks.request("a", { duration: 5, colour: "red" }, ignore);
  redis("redis://127.0.0.1:1", { onWarning, prefix: "a", keyPrefix: "b" });
  etcd("http://127.0.0.1:1", { onWarning, token: "hunter2" });
  const expected = [
    /`atMost`.*give it to a request/,
    /`timeout`.*AbortSignal\.timeout/,
    /`if_available`.*write `ifAvailable`/,
    /`duration`.*`ttl`/,
    /`colour`.*the options are ttl, /,
    /`keyPrefix`.*prefix/,
    /`token`.*headers/,
  ];
  assert.equal(warnings.length, expected.length, `${warnings}`);
  expected.forEach((pattern, at) => assert.match(warnings[at], pattern));
});

test("errors about the timing name the options", limit, async () => {
  const refusal = (options) => new LockManager(memory()).acquire("a", options).catch((error) => error);
  const errors = await Promise.all([{ ttl: 0 }, { ttl: 30 }, { ttl: 1e12 }, { grace: 60_000 }].map(refusal));
  for (const { message } of [...errors, new LeaseDeniedError("a", "tooLate")]) {
    assert.match(message, /\bttl\b/i);
    assert.doesNotMatch(message, /\bterm\b|attempt timeout(?! if you set one)/);
  }
});

test("requests that share a signal share one listener", limit, async () => {
  const [store, controller] = [fencedMemory(), new AbortController()];
  const { signal } = controller;
  const holder = await new LockManager(store).acquireAll(["a", { name: "b", limit: 1, slotsOnly: true }]);
  const waits = Array.from({ length: 12 }, () => new LockManager(store)).flatMap((locks) => [
    locks.acquire("a", { signal }),
    locks.acquire("a", { signal, oncePer: 60_000 }),
    locks.acquire("b", { signal, limit: 1, slotsOnly: true }),
  ]);
  const listeners = getEventListeners(signal, "abort").length;
  controller.abort();
  await Promise.all(waits.map((wait) => assert.rejects(wait, { name: "AbortError" })));
  await holder.release();
  assert.deepEqual([listeners, getEventListeners(signal, "abort").length], [1, 0]);
});

test("onError hears each failure while the request is retried", limit, async () => {
  const [store, heard] = [failing(), []];
  const onError = (error, context) => heard.push([error, context]) === 2 && (store.fault = undefined);
  assert.equal(await new LockManager(store, { ttl: 12_000, onError }).request("nightly", () => "held"), "held");
  const failure = [cut, { lock: "nightly", request: "acquire" }];
  assert.deepEqual(heard, [failure, failure]);
});

test("a request's onError replaces the manager's, and hears of renewals", limit, async () => {
  const store = memory();
  const locks = new LockManager(store, { onError: () => assert.fail("the manager's hook ran") });
  let onError;
  const heard = new Promise((resolve) => (onError = (_, context) => resolve(context.request)));
  const lease = await locks.acquire("nightly", { ttl: 12_000, onError });
  store.fault = failing().fault;
  assert.equal(await heard, "renew");
  await lease.release();
});

test("an onError that throws does not disturb the request", limit, async () => {
  const store = failing();
  const onError = () => {
    store.fault = undefined;
    throw new Error("a mistake in the hook");
  };
  const lines = await printed("error", () => new LockManager(store, { onError }).request("nightly", ignore));
  assert.deepEqual(lines, ["tenure: onError threw"]);
});

test("without onError, a wait that keeps failing is reported once", limit, async () => {
  const [store, controller] = [memory(), new AbortController()];
  let failures = 0;
  store.fault = () => {
    if (++failures === 6) controller.abort();
    throw cut;
  };
  const locks = new LockManager(store, { ttl: 60_000 });
  const wait = () => locks.acquire("nightly", { signal: controller.signal }).catch(ignore);
  const lines = await printed("warn", () => inFakeTime(wait));
  assert.deepEqual(lines, ['tenure: still trying to reach the store for "nightly": the cable is cut']);
});

test("an abort carries the last failure, also for a request that had no turn", limit, async () => {
  const [first, second] = [new AbortController(), new AbortController()];
  const locks = new LockManager(failing(), { onError: () => (second.abort(), first.abort()) });
  const requests = [first, second].map(({ signal }) => locks.acquire("nightly", { signal }).catch((error) => error));
  const errors = await Promise.all(requests);
  assert.ok(errors[0] === first.signal.reason && errors[1] === second.signal.reason);
  assert.ok(errors.every((error) => error.cause === cut));
});

test("an abort carries no failure that the store has recovered from", limit, async () => {
  const [store, controller] = [memory(), new AbortController()];
  let asked = 0;
  store.fault = () => {
    if (++asked === 1) throw cut;
    if (asked === 3) controller.abort();
    return { kind: "busy" };
  };
  const options = { ttl: 12_000, signal: controller.signal, onError: ignore };
  const error = await new LockManager(store).acquire("nightly", options).catch((reason) => reason);
  assert.deepEqual([error.name, error.cause], ["AbortError", undefined]);
});

test("a store that never answers is named as the cause", limit, async () => {
  const locks = new LockManager(
    fromFunction(() => new Promise(ignore)),
    { ttl: 60_000 },
  );
  await inFakeTime(() => assert.rejects(locks.acquire("nightly", { ifAvailable: true }), /did not answer in time/));
});

test("ifAvailable does not take an outage for a holder", limit, async () => {
  const controller = new AbortController();
  const locks = new LockManager(failing());
  await new Promise((onError) => locks.acquire("nightly", { signal: controller.signal, onError }).catch(ignore));
  await assert.rejects(locks.acquire("nightly", { ifAvailable: true }), { name: "LeaseDeniedError", cause: cut });
  controller.abort();
});

test("a store that has never given a valid reply is given up", limit, async () => {
  for (const reply of [undefined, "OK", { kind: "granted", token: 1 }]) {
    const store = fromFunction(async () => reply);
    const request = inFakeTime(() => new LockManager(store, { ttl: 60_000, onError: ignore }).acquire("nightly"));
    await assert.rejects(request, { name: "LeaseDeniedError", message: /the store's reply is not valid: / });
  }
});

test("a store that has worked is retried after invalid replies", limit, async () => {
  const store = memory();
  await new LockManager(store).request("nightly", ignore);
  let left = 4;
  store.fault = () => left-- > 0 && { error: "bad gateway" };
  assert.equal(await new LockManager(store, { ttl: 12_000, onError: ignore }).request("nightly", Boolean), true);
});

test("a URL that is used as a name does not show its password", limit, async () => {
  const refusing = failing(new StoreError({ kind: "refused", permanent: true }, "no"));
  const names = [
    "redis://user:hunter2@host:6379/0",
    "redis://:hun@ter2/hunter2@host",
    "postgres://host/db?password=hunter2",
    "https://host/locks?sv=1&sig=hunter2",
    "host=db password='hunter2'",
  ];
  for (const name of names) {
    const denied = await new LockManager(refusing).acquire(name).catch((error) => error);
    assert.ok(denied instanceof LeaseDeniedError);
    const lost = await new LockManager(memory())
      .request(name, (lease) => lease.release().then(() => lease.check()))
      .catch((error) => error);
    for (const error of [denied, lost]) {
      assert.ok(error.lock === name);
      assert.doesNotMatch(`${error.stack} ${JSON.stringify(error)} ${inspect(error)}`, /hunter2/);
    }
  }
  await assert.rejects(new LockManager(refusing).acquire("a@b \x1b[2J"), { message: /"a@b \\x1b\[2J"/ });
});

test("a store that wraps another can pass on a copy of the call", limit, async () => {
  const { ask } = memory();
  const store = fromFunction((call) => {
    for (const copy of [{ ...call }, Object.create(call), new Proxy(call, {})]) assert.ok(copy.signal === call.signal);
    return ask({ ...call, lock: `prefix:${call.lock}` });
  });
  assert.equal(await new LockManager(store).request("nightly", { ifAvailable: true }, Boolean), true);
});

test("a refused renewal is reported once, and it and a refused release are retried", limit, async () => {
  const store = memory();
  const locks = new LockManager(store, { ttl: 12_000 });
  const lease = await locks.acquire("job");
  // Refuses the next two requests, and resolves at the third.
  const refuseTwice = () =>
    new Promise((resolve) => {
      let left = 2;
      store.fault = () => {
        if (left-- > 0) throw new StoreError({ kind: "refused", permanent: true }, "wrong password");
        resolve();
      };
    });
  const lines = await printed("warn", () => Promise.race([refuseTwice(), lease.lost()]));
  assert.deepEqual(lines, ['tenure: the store refused to renew "job": wrong password']);

  const retried = refuseTwice();
  assert.equal(await lease.release(), false);
  // The retries do not keep the process alive.
  const alive = setTimeout(ignore, limit.timeout);
  await retried;
  clearTimeout(alive);
  assert.equal(await locks.request("job", { ifAvailable: true }, (next) => next !== null), true);
});

test("a refused login is retried for the record of a job that has run, and not before the job", limit, async () => {
  const refusal = new StoreError({ kind: "refused", permanent: true }, "no login", { kind: "authentication" });
  let [refusals, raised] = [1, 0];
  const store = memory();
  store.raiseFence = async () => {
    if (refusals-- > 0) throw refusal;
    raised++;
  };
  const locks = new LockManager(store);
  const job = () => (refusals = 2);
  await assert.rejects(locks.request("job", { oncePer: 86_400_000 }, job), refusal);
  await locks.request("job", { oncePer: 86_400_000 }, job);
  assert.equal(raised, 2);
});

test("a Worker's request limit ends a wait on a Durable Object", limit, async () => {
  for (const message of ["Too many subrequests.", "Too many API requests by single worker invocation."]) {
    const store = durableObject({ idFromName() {}, get: () => ({ fetch: () => Promise.reject(new Error(message)) }) });
    const { cause } = await new LockManager(store).acquire("a", { ifAvailable: true }).catch((error) => error);
    assert.deepEqual([cause.kind, cause.failure.permanent], ["overloaded", true]);
  }
});
