// Each option of an election's calls either has its effect or gets a warning.
import assert from "node:assert/strict";
import { test } from "node:test";

import { Election, TimeLimitError } from "tenure/http";
import { memory } from "tenure/memory";

import { sleep } from "./behaviour/helpers.mjs";
import { inFakeTime } from "./fake-time.mjs";

const MINUTE = 60_000;

test("atMost aborts the signal one grace period early, and then resigns", () =>
  inFakeTime(async () => {
    const election = new Election(memory(), "office", { ttl: 30 * MINUTE, grace: 2 * MINUTE });
    const start = Date.now();
    const minutes = () => Math.round((Date.now() - start) / MINUTE);
    let abortedAt;
    const leading = election.campaign("", { atMost: 6 * MINUTE }, ({ signal }) => {
      signal.addEventListener("abort", () => (abortedAt = minutes()));
      return sleep(8 * MINUTE);
    });
    await assert.rejects(leading, TimeLimitError);
    assert.deepEqual([abortedAt, await election.campaign("", minutes)], [4, 6]);
  }));

/** Returns the options that `use(election)` is warned of. */
async function warnedOf(use, options) {
  const names = [];
  const onWarning = (message) => names.push(/`(\w+)`/.exec(message)[1]);
  await use(new Election(memory(), "office", { onWarning, ...options }));
  return names;
}

test("a campaign warns of exactly the options that it ignores", async () => {
  const { signal } = new AbortController();
  const used = { ttl: MINUTE, grace: 1, atMost: MINUTE, signal, onError() {}, ifAvailable: true, mode: "exclusive" };
  const ignored = "limit slotsOnly oncePer atLeast period due offset noRetry timeout onWarning".split(" ");
  const options = { ...used, ...Object.fromEntries(ignored.map((name) => [name, 2])) };
  assert.deepEqual(await warnedOf((election) => election.campaign("", options, () => {})), ignored);
});

test("the constructor and the observers warn of the options that they ignore", async () => {
  const options = { signal: AbortSignal.abort(), atMost: 1, ttl: MINUTE, grace: undefined };
  const observe = (election) => assert.rejects(election.leaders(options).next(), { name: "AbortError" });
  assert.deepEqual(await warnedOf(observe), ["atMost", "ttl"]);
  assert.deepEqual(await warnedOf((election) => election.leader(options)), ["signal", "atMost", "ttl"]);
  assert.deepEqual(await warnedOf(() => {}, options), ["signal", "atMost"]);
});
