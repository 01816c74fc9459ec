// What must hold for the record of a `World`. The numbers are those of docs/invariants.md.
import assert from "node:assert/strict";

import { RESERVATION_TTL } from "./reservation-server.mjs";
import { LOCK } from "./world.mjs";

/** The longest pause between two polls, in ms. */
export const POLL = 1_000;

/** The longest pause for other processes, in ms. */
export const longestPause = ({ wakeUps }) => (wakeUps === "none" ? POLL : 100);

/** Checks what holds whatever the network does. */
export async function checkAlways(world) {
  checkLeases(world);
  checkOrder(world);
  checkBusy(world);
  for (const { locks } of world.processes) assert.deepEqual(await locks.query(), { held: [], pending: [] });
}

function checkLeases({ calls, served, grants }) {
  for (const { error } of calls) if (error && !/^(Timeout|LeaseLost|LeaseDenied)Error$/.test(error.name)) throw error;
  const highest = new Map();
  const ttls = new Map(grants.map(({ lock, token, ttl }) => [`${lock} ${token}`, ttl]));
  for (const { number, overlaps, lock, token, readToken, tokenWentBack, ttl = 30_000 } of served) {
    assert.ok(!overlaps, `call ${number} ran beside another holder`);
    if (readToken) assert.equal(ttls.get(`${LOCK} ${readToken}`), ttl, `call ${number} got a hold with another TTL`);
    if (!token) continue;
    assert.ok(token > (highest.get(lock) ?? 0n) && !tokenWentBack, `the token of call ${number} did not rise`);
    highest.set(lock, token);
    assert.equal(ttls.get(`${lock} ${token}`), ttl, `call ${number} got a lease with another TTL`);
  }
}

/** L13: no process is served more than `ratio` times as often as another. */
export function checkShares(processes, served, ratio) {
  const shares = processes.map((process) => served.filter((call) => call.process === process).length);
  const least = Math.min(...shares);
  const figure = `the shares were ${shares.join(", ")}`;
  assert.ok(least > 0 && Math.max(...shares) <= ratio * least, `L13: a process starved: ${figure}`);
  return figure;
}

export function checkLongestWait({ calls }, allowed) {
  const longest = Math.max(...calls.map(({ from, until }) => until - from));
  const figure = `the longest wait was ${longest} ms`;
  assert.ok(longest <= allowed, figure);
  return figure;
}

/** The waiters of a process that have equal settings are served in order. */
export function checkOrder({ processes, served }) {
  for (const process of processes) {
    const latest = new Map();
    for (const { ttl, limit, number } of served.filter((call) => call.process === process && !call.ifAvailable)) {
      // Permits have their own queue, and none in a Worker.
      if (limit && process.isWorker) continue;
      const settings = `${ttl} ${limit}`;
      assert.ok(number > (latest.get(settings) ?? -1), `call ${number} was overtaken`);
      latest.set(settings, number);
    }
  }
}

/** Unless requests time out, no reader is served while an earlier writer of its process waits, whatever their TTLs. */
export function checkWritersKeepTheirPlace({ calls, served }) {
  const writers = calls.filter(({ mode, limit, ifAvailable }) => mode !== "shared" && !limit && !ifAvailable);
  for (const reader of served.filter(({ mode, ifAvailable }) => mode === "shared" && !ifAvailable)) {
    const earlier = writers.filter(({ process, number }) => process === reader.process && number < reader.number);
    const overtaken = earlier.find(({ until }) => until > reader.until);
    assert.ok(!overtaken, `reader ${reader.number} overtook writer ${overtaken?.number}`);
  }
}

/** L14: while a caller waits and a slot is free, the store soon grants a slot or the semaphore's queue. */
export function checkSlotsAreUsed({ calls, grants, processes }, limit) {
  const roundTrip = Math.max(...processes.map(({ link }) => link.roundTrip));
  // One poll finds the queue free, and one a slot. The slots may be tried one after another.
  const allowed = 2 * POLL + (limit + 4) * roundTrip;
  const slots = grants.filter(({ lock }) => lock.includes("~slot~"));

  for (const start of [...calls.map(({ from }) => from), ...slots.flatMap(({ from, until }) => [from, until])]) {
    const end = start + allowed;
    const isFull = slots.filter(({ from, until }) => from <= start && start < until).length >= limit;
    if (isFull || grants.some(({ from }) => start < from && from <= end)) continue;

    const waiter = calls.find(({ from, until }) => from <= start && end < until);
    assert.ok(!waiter, `L14: call ${waiter?.number} waited over ${allowed} ms for a free slot`);
  }
}

/** L16: a request gets `null` only if the store had a grant at some time during the call. */
function checkBusy({ calls, grants }) {
  for (const { number, from, until } of calls.filter(({ outcome }) => outcome === "busy")) {
    const wasHeld = grants.some((grant) => grant.from <= until && grant.until >= from);
    assert.ok(wasHeld, `L16: call ${number} found a free lock busy`);
  }
}

/** L14: from `calm` on, the lock is not free for long while somebody waits. */
export function checkProgress({ calls, grants, reservationRefusals }, calm) {
  let last = { until: calm };
  for (const next of [...grants, { from: Infinity }]) {
    const refusals = reservationRefusals.filter(({ at }) => last.until <= at && at <= next.from);
    for (const { number, from, until, process, ifAvailable } of calls) {
      const { link } = process;
      const idle = Math.min(until, next.from) - Math.max(from, last.until);
      // In a Worker, a release does not prompt a request that polls already.
      const isLocal = last.link === link && !process.isWorker;
      // A reader is not woken when the turnstile is released.
      const isTold = last.isReleased && last.lock === LOCK && (link.wakeUps === "prompt" || isLocal);
      const delay = ifAvailable ? 0 : isTold ? longestPause(link) : POLL;
      // The waiter that has reserved the lock may be further away, or have missed its wake-up (L20).
      const isBehindReservation = !ifAvailable && refusals.some((refusal) => refusal.link === link);
      const allowed = 4 * link.roundTrip + delay + (isBehindReservation ? RESERVATION_TTL : 0);
      assert.ok(idle <= allowed, `L14: call ${number} waited ${idle} ms for a free lock`);
    }
    if (next.until > last.until) last = next;
  }
}

/** Without faults, no error is reported, every grant is released, and an abort takes only as long as its clean-up. */
export function checkHealthy({ calls, grants }) {
  for (const { number, outcome, error, failures, until, settled, process } of calls) {
    assert.ok(failures === 0 && (outcome === "aborted" ? !error.cause : !error), `call ${number} reported a failure`);
    if (error) assert.ok(settled - until <= 4 * process.link.roundTrip, `call ${number} rejected late`);
  }
  for (const { lock, isReleased } of grants) assert.ok(isReleased, `a grant of "${lock}" was not released`);
}
