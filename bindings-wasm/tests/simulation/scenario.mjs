// What the simulations of waiters share. Import it after `installFakeTime`.
import { createRequire } from "node:module";
import { test } from "node:test";

import { checkAlways } from "./oracles.mjs";
import { between, chance, forSeeds, oneOf, sleep } from "./time.mjs";
import { World } from "./world.mjs";

// The package's other build is loaded as if it ran in Cloudflare Workers.
globalThis.Cloudflare = {};
export const inWorker = { Manager: createRequire(import.meta.url)("tenure").LockManager };
delete globalThis.Cloudflare;

export const network = (fixed) => ({
  roundTrip: oneOf(2, 20, 100),
  wakeUps: oneOf("prompt", "prompt", "late", "lost", "none"),
  heedsSignal: chance(0.5),
  ...fixed,
});
export const times = (length, make) => Promise.all(Array.from({ length }, make));
export const waited = ({ from, until }) => until - from;

export function scenario(title, seeds, run) {
  test(title, () =>
    forSeeds(seeds, async () => {
      const world = new World();
      await run(world);
      await checkAlways(world);
    }),
  );
}

/** Gives the link of a process one fault after another, and then heals it. */
export async function disturb({ link }) {
  for (let phase = 0; phase < 4; phase++) {
    link.fault = oneOf(undefined, "refused", "silent", "spikes", "justLate");
    await sleep(between(1, 2_000));
  }
  link.fault = undefined;
}
