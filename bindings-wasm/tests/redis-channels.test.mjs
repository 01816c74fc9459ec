// When a store's connection for wake-ups subscribes and unsubscribes, in virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as settle } from "node:timers/promises";

import { inner } from "./inner.mjs";

const { StoreError } = await inner("base/errors");
const { Channels } = await inner("stores/redis/channels");
const { Waiters } = await inner("stores/waiters");

const TIMEOUT = 60_000;
const REFUSAL = new StoreError({ kind: "refused", permanent: true }, "NOPERM");

/** Returns waiters whose connection is open. Its commands stay in `unanswered` until the test answers them. */
async function connected(t) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const unanswered = [];
  const warnings = [];
  const hints = [];
  let listener;

  const channelOf = (key) => key.split("~")[0];
  const send = (verb, channel) =>
    new Promise((resolve, reject) => unanswered.push({ text: `${verb} ${channel}`, resolve, reject }));
  const open = async (given) => {
    listener = given;
    return new Channels({ channelOf, send, timeout: TIMEOUT }, listener);
  };
  const waiters = new Waiters(open, (text) => warnings.push(text), TIMEOUT);

  /** Answers the oldest `count` commands, and returns them. */
  async function answer({ count = Infinity, error } = {}) {
    const commands = unanswered.splice(0, count);
    for (const { resolve, reject } of commands) {
      if (error) reject(error);
      else resolve();
    }
    await settle();
    return commands.map(({ text }) => text);
  }

  function wait(key) {
    const hint = () => hints.push(key);
    return { leave: waiters.add(key, hint), mayReserve: () => waiters.allowReserving(key, hint) };
  }

  // This waiter keeps the connection open.
  const first = wait("first");
  waiters.listen();
  await settle();
  assert.deepEqual(await answer(), ["subscribe first"]);
  assert.deepEqual(hints.splice(0), ["first"]);
  return { waiters, wait, answer, hints, warnings, first, signal: listener.signal };
}

test("a confirmation wakes only its channel's waiters, who may reserve from then on", async (t) => {
  const { wait, answer, hints } = await connected(t);
  const [a, b] = ["a", "b"].map(wait);
  assert.equal(a.mayReserve(), false);

  assert.deepEqual(await answer({ count: 1 }), ["subscribe a"]);
  assert.deepEqual(hints, ["a"]);
  assert.deepEqual([a.mayReserve(), b.mayReserve()], [true, false]);
});

test("a waiter for many keys of one channel subscribes once, and asks once", async (t) => {
  const { waiters, answer } = await connected(t);
  const hint = t.mock.fn();
  for (const key of ["a", "a~slot~0", "a~slot~1"]) waiters.add(key, hint, true);

  assert.deepEqual(await answer(), ["subscribe a"]);
  assert.equal(hint.mock.callCount(), 1);
});

test("a subscription serves the next waiter for free, and ends within 2 s of the last", async (t) => {
  const { wait, answer, hints, signal } = await connected(t);
  const early = wait("a");
  await answer();
  early.leave();
  t.mock.timers.tick(1_000);

  const late = ["a", "a~slot~0"].map(wait);
  assert.ok(late[0].mayReserve());
  late[0].leave();
  t.mock.timers.tick(10_000);
  assert.deepEqual(await answer(), []);
  assert.deepEqual(hints, ["a"]);

  late[1].leave();
  t.mock.timers.tick(1_999);
  assert.deepEqual(await answer(), ["unsubscribe a"]);
  assert.equal(signal.aborted, false);
});

test("a waiter that arrives during an UNSUBSCRIBE trusts only its own confirmation", async (t) => {
  const { wait, answer, hints } = await connected(t);
  wait("a").leave();
  t.mock.timers.tick(2_000);
  const late = wait("a");

  assert.deepEqual(await answer({ count: 2 }), ["subscribe a", "unsubscribe a"]);
  assert.deepEqual([hints, late.mayReserve()], [[], false]);
  assert.deepEqual(await answer(), ["subscribe a"]);
  assert.deepEqual([hints, late.mayReserve()], [["a"], true]);
});

test("each of 20,000 names costs one SUBSCRIBE, one wake-up and one UNSUBSCRIBE", async (t) => {
  const { wait, answer, hints } = await connected(t);
  const names = Array.from({ length: 20_000 }, (_, number) => `${number}`);
  const commands = (verb) => names.map((name) => `${verb} ${name}`);
  const waits = names.map(wait);
  assert.deepEqual(await answer(), commands("subscribe"));
  assert.deepEqual(hints, names);

  for (const { leave } of waits) leave();
  t.mock.timers.tick(2_000);
  assert.deepEqual(await answer(), commands("unsubscribe"));
});

test("refused SUBSCRIBEs close the connection, with one warning", async (t) => {
  const { wait, answer, warnings, first, signal } = await connected(t);
  for (const key of ["a", "b"]) wait(key);
  await answer({ error: REFUSAL });

  assert.deepEqual([signal.aborted, first.mayReserve(), warnings.length], [true, false, 1]);
  wait("c");
  assert.deepEqual(await answer(), []);
});

test("a SUBSCRIBE without an answer closes the connection, and nothing is sent after that", async (t) => {
  const { wait, answer, first, signal } = await connected(t);
  wait("a");
  t.mock.timers.tick(TIMEOUT - 1);
  first.leave();
  assert.equal(signal.aborted, false);

  t.mock.timers.tick(1);
  assert.equal(signal.aborted, true);
  t.mock.timers.tick(2_000);
  assert.deepEqual(await answer(), ["subscribe a"]);
});
