// Runs the loads of tests/verification/sim-client/scenarios.tsv in virtual time: overload (L15) and starvation (L13, L20).
import assert from "node:assert/strict";
import { test } from "node:test";

import { readLoads } from "./simulation/load-table.mjs";
import { between, forSeeds, installFakeTime, now, sleep } from "./simulation/time.mjs";

installFakeTime();
const { times } = await import("./simulation/scenario.mjs");
const { World } = await import("./simulation/world.mjs");
const { checkAlways, checkLongestWait, checkOrder, checkShares } = await import("./simulation/oracles.mjs");

const SEEDS = 1;

const around = (mean) => between(Math.ceil(mean / 2), Math.floor(1.5 * mean));

/** How the callers of one process arrive until `end`. */
const arrivals = {
  burst: (count, call) => times(count, call),

  async random(perSecond, call, { end }) {
    const calls = [];
    const exponentialGap = () => (-Math.log(1 - Math.random()) * 1_000) / perSecond;
    for (let next = now() + exponentialGap(); next < end; next += exponentialGap()) {
      if (next > now()) await sleep(next - now());
      calls.push(call());
    }
    await Promise.all(calls);
  },

  loop: (count, call, { end, rest }) =>
    times(count, async () => {
      while (now() < end) {
        await call();
        await sleep(around(rest));
      }
    }),
};

/** Returns the world after `load`, and the calls that were served while callers arrived. */
async function run(load) {
  const { lock, callers, wholePermits } = load;
  const world = new World();
  const end = now() + load.length;
  const wakeUps = load.store === "polled" ? "none" : "prompt";
  const access = lock.kind === "reader" ? { mode: "shared" } : { limit: lock.value };

  const runProcess = (roundTrip) => {
    const process = world.process({ roundTrip, wakeUps, wholePermits });
    // A timeout and a cancellation are both a signal.
    const call = () => world.call(process, { ...access, hold: around(load.hold), timeout: load.wait.value });
    return arrivals[callers.kind](callers.value, call, { end, rest: load.hold });
  };
  await Promise.all(load.roundTrips.map(runProcess));

  return { world, served: world.served.filter(({ until }) => until < end) };
}

/** Each may return a figure for the test's output. */
const checks = {
  async served({ served }, percent, load) {
    // Nobody gives up while grants are counted.
    const control = await run({ ...load, wait: { value: load.length } });
    const figure = `${served.length} of ${control.served.length} were served`;
    assert.ok(served.length > 0 && 100 * served.length >= percent * control.served.length, figure);
    return figure;
  },
  shares: ({ world, served }, ratio) => checkShares(world.processes, served, ratio),
  wait: ({ world }, longest) => checkLongestWait(world, longest),
  order: ({ world }) => checkOrder(world),
};

function testLoad(title, load) {
  test(title, (t) =>
    forSeeds(SEEDS, async () => {
      const result = await run(load);
      for (const { kind, value } of load.expectations) {
        const figure = await checks[kind](result, value, load);
        if (figure) t.diagnostic(figure);
      }
      await checkAlways(result.world);
    }),
  );
}

for (const load of readLoads().filter(({ store }) => store !== "blocking")) {
  testLoad(load.name, { ...load, wholePermits: true });
  if (load.lock.kind === "permit") testLoad(`${load.name}, where a permit is two leases`, load);
}
