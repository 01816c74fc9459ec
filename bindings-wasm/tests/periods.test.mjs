// What scheduled jobs do on any store: their options, what counts as a success, and failures of the record.
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";

import { LockManager, StoreError, memory } from "tenure";
import { Election } from "tenure/election";

import { deferred, until } from "./behaviour/helpers.mjs";
import { fencedMemory } from "./portable/memory-store.mjs";
import { skipper } from "./skip-time.mjs";

const limit = { timeout: 60_000 };
const never = () => assert.fail("it ran");
const [HOUR, DAY] = [3_600_000, 86_400_000];
const midnight = Date.UTC(2024, 0, 10);
const daily = { oncePer: DAY, due: midnight };
const unreachable = () => new StoreError({ kind: "notSent" }, "connection refused", { kind: "unreachable" });

function setUp(defaults) {
  const [store, warnings, errors] = [fencedMemory(), [], []];
  const hooks = { onWarning: (text) => warnings.push(text), onError: (_, context) => errors.push(context) };
  const record = () => Number(store.fences.get("job~done")) * 1_000;
  return { store, warnings, errors, record, locks: new LockManager(store, { ...hooks, ...defaults }) };
}

test("an explicit period that is not valid is refused", limit, async () => {
  const { locks } = setUp();
  const period = { start: midnight, end: midnight + DAY };
  for (const [options, name, message] of [
    [{ period: "daily" }, "TypeError", /\{ start, end \}/],
    [{ period: null }, "TypeError", /\{ start, end \}/],
    [{ period: { start: midnight } }, "TypeError", /\{ start, end \}/],
    [{ period: { start: new Date(NaN), end: midnight } }, "RangeError", /period.start must be a finite/],
    [{ period: { start: midnight, end: midnight + 999 } }, "RangeError", /at least one second after/],
    [{ period, due: midnight + DAY }, "RangeError", /due must be between/],
    [{ period: { start: midnight * 1_000, end: (midnight + DAY) * 1_000 } }, "RangeError", /year 9999/],
    [{ period, offset: 1_000 }, "TypeError", /need oncePer/],
    [{ period, oncePer: DAY }, "TypeError", /cannot be combined/],
    [{ period, limit: 2, slotsOnly: true }, "TypeError", /an exclusive lock/],
    [{ oncePer: DAY, offset: 1_500 }, "RangeError", /whole seconds/],
  ]) {
    await assert.rejects(locks.request("job", options, never), { name, message });
  }
  const readerFirst = [{ name: "a", limit: 2, slotsOnly: true }, "b"];
  await assert.rejects(locks.requestAll(readerFirst, { period }, never), /an exclusive lock/);
});

test("a_period_on_several_locks_is_recorded_for_the_first", limit, async () => {
  const { store, locks, record } = setUp();
  await assert.rejects(locks.requestAll(["job", "data"], daily, never), /it ran/);
  const job = (leases) => [store.holders.size, leases.period.end.getTime()];
  assert.deepEqual(await locks.requestAll(["job", "data"], daily, job), [2, midnight + DAY]);
  assert.equal(await locks.acquireAll(["job", "data"], daily), null);
  assert.deepEqual([record(), store.fences.size, store.holders.size], [midnight + DAY, 1, 0]);
});

test("a turn has its period, for any length and offset", limit, async () => {
  for (const [options, start, end] of [
    [{ ...daily, due: new Date(midnight + HOUR) }, midnight, midnight + DAY],
    [{ oncePer: `${DAY}`, offset: `${HOUR}`, due: `${midnight}` }, midnight - 23 * HOUR, midnight + HOUR],
    [{ ...daily, offset: 10 ** 9 * DAY + HOUR }, midnight - 23 * HOUR, midnight + HOUR],
    [{ ...daily, offset: null }, midnight, midnight + DAY],
    [{ oncePer: 10 ** 15 + 1_000 }, 0, 10 ** 15 + 1_000],
    [{ oncePer: 10 ** 21 }, 0, 8.64e15],
    [{ atLeast: 1e-9, due: midnight }, midnight, midnight + 1_000],
  ]) {
    const period = await setUp().locks.request("job", options, (turn) => turn.period);
    assert.deepEqual(period, { start: new Date(start), end: new Date(end) });
  }
});

test("a failed run leaves the record as it was", limit, async () => {
  const { locks, record } = setUp();
  await locks.request("job", daily, () => {});
  await assert.rejects(locks.request("job", { ...daily, due: midnight + 2 * DAY }, never), /it ran/);
  assert.equal(record(), midnight + DAY);
  assert.equal(await locks.request("job", { ...daily, due: midnight + DAY }, Boolean), true);
});

test("an unexpected skip goes to the console each time, unless there is a hook", limit, async (t) => {
  const { mock } = t.mock.method(console, "warn", () => {});
  const locks = new LockManager(fencedMemory());
  await locks.request("job", { ...daily, due: midnight + DAY }, () => {});
  for (const count of [1, 2]) {
    assert.equal(await locks.request("job", daily, Boolean), false);
    assert.equal(mock.callCount(), count);
  }
  assert.match(mock.calls[0].arguments[0], /^tenure: the job "job" is skipped.*2024-01-11T00.*2024-01-12T00/);
});

test("a job that was told to stop is not recorded, whatever it returns", limit, async (t) => {
  const skip = skipper(t);
  for (const [options, stop, callsDone] of [
    [{ atMost: 600_000 }, () => skip(550_000)],
    [{ atMost: 600_000 }, () => skip(550_000), true],
    [{}, (store) => ((store.fault = ({ kind }) => kind === "renew" && new Promise(() => {})), skip(HOUR - 60_000))],
  ]) {
    const { store, locks, warnings } = setUp({ ttl: HOUR, grace: 100_000 });
    const job = async (turn) => {
      stop(store);
      // With only the grace period left, a lease's own timer tells it to stop.
      await until(() => turn.signal.aborted);
      if (callsDone) await turn.done();
      return "stopped";
    };
    assert.equal(await locks.request("job", { ...daily, ...options }, job), "stopped");
    assert.equal(await locks.request("job", daily, Boolean), true);
    assert.deepEqual(warnings, ['the job "job" was told to stop, so it is not recorded, and may run again']);
  }
});

test("work that never yields sees the signal in the grace period, and is not recorded", limit, async (t) => {
  const skip = skipper(t);
  for (const names of [["job"], ["job", "data"]]) {
    const { locks, warnings } = setUp({ ttl: HOUR, grace: 600_000 });
    const job = (turn) => [turn.signal.aborted, (skip(HOUR - 300_000), turn.check(), turn.signal.aborted)];
    const seen = names[1] ? locks.requestAll(names, daily, job) : locks.request("job", daily, job);
    assert.deepEqual(await seen, [false, true]);
    assert.match(warnings.join(), /was told to stop/);
  }
});

test("a time in the wrong unit gets a warning", limit, async () => {
  for (const options of [
    { oncePer: DAY, due: midnight / 1_000 },
    { oncePer: DAY, due: midnight * 1_000 },
    { atLeast: HOUR, due: midnight * 2 },
    { period: { start: midnight / 1_000, end: (midnight + DAY) / 1_000 } },
  ]) {
    const { locks, warnings } = setUp();
    assert.equal(await locks.request("job", options, Boolean), true);
    assert.match(warnings.join(), /"job" is scheduled for .*`due`.*milliseconds/);
  }
});

test("an election warns that it ignores a schedule", limit, async () => {
  const warnings = [];
  const election = new Election(memory(), "job", { onWarning: (text) => warnings.push(text) });
  await election.campaign("me", { ...daily, ttl: HOUR }, () => {});
  assert.deepEqual(
    warnings.map((text) => /`(\w+)`.*no effect/.exec(text)[1]),
    ["oncePer", "due"],
  );
});

/** Each runs `job`, and reports its success. */
const WAYS_TO_FINISH = [
  (locks, options, job) => locks.request("job", options, job),
  (locks, options, job) => locks.requestAll(["job", "data"], options, job),
  (locks, options, job) => locks.request("job", options, (turn) => job().then(turn.done)),
  (locks, options, job) => locks.acquire("job", options).then((turn) => job().then(turn.done)),
  (locks, options, job) => locks.acquireAll(["job", "data"], options).then((turn) => job().then(turn.done)),
];

test("a job that its request's signal has stopped is not recorded", limit, async () => {
  for (const run of WAYS_TO_FINISH) {
    for (const reason of [undefined, null, "SIGTERM"]) {
      const { store, locks, warnings } = setUp();
      const shutdown = new AbortController();
      await run(locks, { ...daily, signal: shutdown.signal }, async () => shutdown.abort(reason));

      assert.equal(store.holders.size, 0);
      assert.equal(await locks.request("job", daily, Boolean), true);
      assert.deepEqual(warnings, ['the job "job" was told to stop, so it is not recorded, and may run again']);
    }
  }
});

test("a job that outlasts the timeout of its wait is recorded, and so is not repeated", limit, async () => {
  for (const run of WAYS_TO_FINISH) {
    const { locks, warnings, record } = setUp();
    const wait = new AbortController();
    await run(locks, { ...daily, signal: wait.signal }, async () => wait.abort(new DOMException("", "TimeoutError")));
    assert.deepEqual([record(), warnings], [midnight + DAY, []]);
  }
});

test("a job that stops at the timeout of its signal is not recorded", limit, async () => {
  const timeout = new DOMException("", "TimeoutError");
  for (const run of WAYS_TO_FINISH) {
    for (const notice of [
      async (signal) => assert.equal(signal.aborted, true),
      async (signal) => assert.equal(signal.reason, timeout),
      (signal) => assert.rejects(async () => signal.throwIfAborted(), timeout),
    ]) {
      const { locks, warnings } = setUp();
      const deadline = new AbortController();
      await run(locks, { ...daily, signal: deadline.signal }, () => {
        deadline.abort(timeout);
        return notice(deadline.signal);
      });
      assert.deepEqual([await locks.request("job", daily, Boolean), warnings.length], [true, 1]);
    }
  }
});

test("jobs that share a signal neither count as its readers nor leave a listener on it", limit, async () => {
  const { locks, warnings } = setUp();
  const wait = new AbortController();
  const options = { ...daily, signal: wait.signal };
  await locks.requestAll(["earlier", "data"], options, () => {});
  await assert.rejects(locks.request("earlier too", options, () => Promise.reject(new Error("failed"))));
  assert.deepEqual(getEventListeners(wait.signal, "abort"), []);

  const turns = [await locks.acquire("job", options), await locks.acquire("another", options)];
  wait.abort(new DOMException("", "TimeoutError"));
  for (const turn of turns) await turn.done();
  assert.deepEqual(warnings, []);
});

test("an abort changes nothing after done(), or if the period was recorded before the job", limit, async () => {
  for (const [options, job] of [
    [daily, (turn, shutdown) => Promise.all([turn.done(), shutdown.abort()])],
    [{ ...daily, noRetry: true }, (_, shutdown) => shutdown.abort()],
    [{ atLeast: DAY, due: midnight }, (_, shutdown) => shutdown.abort()],
  ]) {
    const { locks, warnings, record } = setUp();
    const shutdown = new AbortController();
    await locks.request("job", { ...options, signal: shutdown.signal }, (turn) => job(turn, shutdown));
    assert.deepEqual([record(), warnings], [midnight + DAY, []]);
  }
});

test("the record is retried for 30 s or one TTL, also after a loss and an abort", limit, async (t) => {
  const skip = skipper(t);
  for (const [ttl, steps, isRecorded] of [
    [HOUR, [100_000, HOUR / 2], true],
    [HOUR, [100_000, HOUR], false],
    [12_000, [13_000, 0], true],
    [12_000, [13_000, 18_000], false],
  ]) {
    const [{ store, locks, errors, record }, caller] = [setUp({ ttl }), new AbortController()];
    let turn;
    const job = (given) => {
      turn = given;
      store.fenceFault = () => {
        if (steps.length === 0) return;
        skip(steps.shift());
        caller.abort();
        throw unreachable();
      };
    };
    const request = locks.request("job", { ...daily, signal: caller.signal }, job);
    await (isRecorded ? request : assert.rejects(request, /connection refused/));
    assert.equal(record() === midnight + DAY, isRecorded);
    if (ttl < HOUR) assert.equal(turn.signal.reason.reason, "expired");
    const failure = { lock: "job", request: "record" };
    assert.deepEqual(errors, [failure, failure]);
  }
});

test("the check before the job obeys the caller's signal, and frees the lock", limit, async () => {
  for (const isSilent of [true, false]) {
    const [{ store, locks, errors }, caller, asked] = [setUp(), new AbortController(), deferred()];
    store.fenceFault = () => (asked.resolve(), isSilent ? new Promise(() => {}) : Promise.reject(unreachable()));
    const request = locks.request("job", { ...daily, signal: caller.signal }, never);
    await (isSilent ? asked.promise : until(() => errors.length > 0));
    caller.abort();
    await assert.rejects(request, (error) => error === caller.signal.reason);
    assert.equal(caller.signal.reason.cause?.message, isSilent ? undefined : "connection refused");
    await until(() => store.holders.size === 0);
  }
});
