// When requests are collected and when a batch ends, without a server.
import assert from "node:assert/strict";
import { test } from "node:test";

import { sleep } from "./behaviour/helpers.mjs";
import { inner } from "./inner.mjs";

const { Batcher } = await inner("stores/batcher");
const { PendingCall } = await inner("base/pending-call");
const { StoreError } = await inner("base/errors");

const nextTurn = () => new Promise(setImmediate);
const newDriver = () => ({ timeUntil: () => 1e9 });

/** Each batch and each request that goes alone stays unanswered until the test settles it. */
function setUp({ capacity = 32, keepsOrder = false, kindOfBatcher = Batcher } = {}) {
  const batches = [];
  const alone = [];
  const record = (list, fields) => {
    list.push({ ...fields, ...Promise.withResolvers() });
    return list.at(-1).promise;
  };
  const send = (questions, call) => record(batches, { questions, call });
  const batcher = new kindOfBatcher({ capacity, keepsOrder }, send);

  const ask = (kind, driver = newDriver()) => {
    const request = { kind, nonce: 1n };
    const call = new PendingCall(driver, request, Infinity);
    return { call, result: batcher.run({ request }, call, (result) => result ?? record(alone, { kind })) };
  };
  return { ask, batches, alone };
}

test("a lone request is sent at once, also after earlier ones have ended or failed", async () => {
  const { ask, alone } = setUp();
  ask("acquire");
  assert.equal(alone.length, 1);

  alone[0].resolve({});
  await nextTurn();
  ask("release");
  assert.equal(alone.length, 2);

  alone[1].reject(new Error("no reply"));
  await nextTurn();
  ask("acquire");
  assert.equal(alone.length, 3);
});

test("a renewal is sent at once beside collected requests", () => {
  const { ask, alone } = setUp();
  for (const kind of ["acquire", "acquire", "release", "renew"]) ask(kind);
  assert.deepEqual(
    alone.map(({ kind }) => kind),
    ["acquire", "renew"],
  );
});

test("a full batch is sent at once, and the rest without waiting for a reply", async () => {
  const { ask, batches } = setUp({ capacity: 3 });
  for (let count = 0; count < 6; count++) ask("acquire");
  assert.equal(batches.length, 1);

  await nextTurn();
  assert.deepEqual(
    batches.map(({ questions }) => questions.length),
    [3, 2],
  );
});

test("a batch that was sent outlasts all but its last caller, and delivers a late grant", async () => {
  const { ask, batches } = setUp();
  const [, first, second] = [ask("acquire"), ask("acquire"), ask("acquire")];
  await nextTurn();

  first.call.abort(new Error("timed out"));
  assert.equal(batches[0].call.signal.aborted, false);
  second.call.abort(new Error("timed out"));
  assert.equal(batches[0].call.signal.aborted, true);

  batches[0].resolve([{ kind: "granted" }, undefined]);
  assert.deepEqual(await first.result, { kind: "granted" });
  await assert.rejects(second.result, /timed out/);
});

for (const [kind, what] of Object.entries({
  unknown: "may have run",
  notSent: "has waited long in vain",
})) {
  test(`a batch that ${what} is not sent again`, async () => {
    const { ask, batches, alone } = setUp();
    const [, ...batched] = [ask("release"), ask("release"), ask("release")];
    const failures = batched.map(({ result }) => assert.rejects(result, /no reply/));
    await sleep(200);

    batches[0].reject(new StoreError({ kind }, "no reply"));
    await nextTurn();
    assert.equal(alone.length, 1);
    await Promise.all(failures);
  });
}

test("a release waits for every attempt of its acquire, also for one that is repeated alone", async () => {
  const { ask, batches, alone } = setUp();
  const driver = newDriver();
  const sentAlone = () => alone.slice(1).map(({ kind }) => kind);
  for (const one of [newDriver(), driver, newDriver()]) ask("acquire", one);
  await nextTurn();
  ask("acquire", driver);
  await nextTurn();

  alone[1].resolve({});
  await nextTurn();
  ask("release", driver);
  batches[0].resolve([undefined, {}]);
  for (let turn = 0; turn < 3; turn++) await nextTurn();
  assert.deepEqual(sentAlone(), ["acquire", "acquire"]);

  alone[2].resolve({});
  for (let turn = 0; turn < 3; turn++) await nextTurn();
  assert.deepEqual(sentAlone(), ["acquire", "acquire", "release"]);
});

test("in an ordered store, a release follows its acquire at once, which is then never repeated", async () => {
  const { ask, batches, alone } = setUp({ keepsOrder: true });
  const driver = newDriver();
  const [, cancelled] = [newDriver(), driver, newDriver()].map((one) => ask("acquire", one));
  const sentAlone = () => alone.slice(1).map(({ kind }) => kind);

  ask("release", driver);
  assert.equal(batches.length, 1);
  assert.deepEqual(sentAlone(), ["release"]);

  batches[0].resolve([]);
  await assert.rejects(cancelled.result, /cancelled/);
  assert.deepEqual(sentAlone(), ["release", "acquire"]);
});

test("collected releases go before collected acquires", async () => {
  const { ask, batches } = setUp();
  for (const kind of ["acquire", "acquire", "acquire", "release", "release"]) ask(kind);
  await nextTurn();
  assert.deepEqual(
    batches.map(({ call }) => call.request.kind),
    ["release", "acquire"],
  );
});

test("requests are sent although the package was loaded under fake timers", async (t) => {
  const fake = t.mock.method(globalThis, "setImmediate", () => {});
  const underFakeTimers = await inner("stores/batcher.js?fake=");
  fake.mock.restore();

  const { ask, batches, alone } = setUp({ kindOfBatcher: underFakeTimers.Batcher });
  for (let count = 0; count < 3; count++) ask("acquire");
  await nextTurn();
  assert.equal(batches.length, 0);

  alone[0].resolve({});
  await nextTurn();
  assert.equal(batches.length, 1);
});
