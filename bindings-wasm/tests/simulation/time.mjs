// Virtual time in whole ms, and seeded randomness. Leases count no real time if this is installed before the package loads.
import { AsyncResource } from "node:async_hooks";
import { setImmediate as settle } from "node:timers/promises";

/** The next timer is last. */
const timers = [];
let time = 0;
let state = 0;

export const now = () => time;
export const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
export const between = (low, high) => low + Math.floor(random() * (high - low + 1));
export const oneOf = (...choices) => choices[between(0, choices.length - 1)];
export const chance = (probability) => random() < probability;

/** Mulberry32. */
function random() {
  state = (state + 0x6d2b79f5) | 0;
  let bits = Math.imul(state ^ (state >>> 15), state | 1);
  bits ^= bits + Math.imul(bits ^ (bits >>> 7), bits | 61);
  return ((bits ^ (bits >>> 14)) >>> 0) / 2 ** 32;
}

/** Replaces the clocks, timers and random numbers for the rest of the process. */
export function installFakeTime() {
  performance.now = Date.now = now;
  Math.random = random;
  crypto.getRandomValues = (array) => {
    new Uint8Array(array.buffer).forEach((_, at, bytes) => (bytes[at] = between(0, 255)));
    return array;
  };
  globalThis.setTimeout = (ring, ms) => {
    const timer = { ring, context: new AsyncResource("timer"), due: time + Math.max(Math.ceil(ms ?? 0), 1) };
    timers.splice(timers.findLastIndex(({ due }) => due > timer.due) + 1, 0, timer);
    return timer;
  };
  globalThis.clearTimeout = (timer) => timer && (timer.ring = undefined);
  AbortSignal.timeout = (ms) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort({ name: "TimeoutError" }), ms);
    return controller.signal;
  };
}

/** Runs `action` until no timer is left, and returns its result. An error that nothing catches fails the run. */
export async function simulate(seed, action) {
  const uncaught = [];
  const record = (error) => uncaught.push(error);
  process.on("uncaughtException", record).on("unhandledRejection", record);
  const [run] = await Promise.allSettled([runTimers(seed, action)]);
  process.off("uncaughtException", record).off("unhandledRejection", record);

  if (uncaught.length > 0) throw new Error(`nothing caught ${uncaught[0]}`, { cause: uncaught[0] });
  if (run.status === "rejected") throw run.reason;
  return run.value;
}

async function runTimers(seed, action) {
  [state, timers.length] = [seed, 0];
  // The package discards the random bytes of the previous run by their age.
  time += 1_000;
  const limit = time + 3_600_000;
  const result = action();
  let outcome;
  result.then(
    () => (outcome = "passed"),
    () => (outcome = "failed"),
  );
  await settle();
  while (timers.length > 0 && outcome !== "failed") {
    const { ring, context, due } = timers.pop();
    if (!ring) continue;
    if ((time = due) > limit) throw new Error("timers still run after an hour");
    context.runInAsyncScope(ring);
    await settle();
  }
  if (!outcome) throw new Error("it waits, but no timer runs");
  return result;
}

/** Runs `scenario` with `count` seeds. `TENURE_SEEDS=5..9` selects others, and `offset` is added to each. */
export async function forSeeds(count, scenario, offset = 0) {
  const [first, end] = process.env.TENURE_SEEDS?.split("..").map(Number) ?? [0, count];
  for (let seed = first; seed < end; seed++) {
    await simulate(seed + offset, scenario).catch((cause) => {
      throw new Error(`TENURE_SEEDS=${seed}..${seed + 1}: ${cause.message}`, { cause });
    });
  }
}
