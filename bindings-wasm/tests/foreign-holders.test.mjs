// Behind a client of another library, the waiter that has the reservation polls often (L24). In virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";

import { between, forSeeds, installFakeTime, now, simulate, sleep } from "./simulation/time.mjs";

installFakeTime();
const { times } = await import("./simulation/scenario.mjs");
const { World } = await import("./simulation/world.mjs");

const NEAR = { roundTrip: 2, wakeUps: "prompt" };

/** The default pause between two polls of redis-py, in ms. */
const FOREIGN_POLL = 100;

/** A hold, or the rest after it, in ms. */
const span = () => between(100, 300);

test("six processes get at least as many turns as six of another library", () =>
  forSeeds(3, async () => {
    const world = new World();
    const end = now() + 60_000;
    let own = 0;
    let foreign = 0;

    const ownLoop = async () => {
      const process = world.process(NEAR);
      while (now() < end) {
        await world.call(process, { hold: span() });
        if (now() < end) own++;
        await sleep(span());
      }
    };
    const foreignLoop = async () => {
      await sleep(between(1, FOREIGN_POLL));
      while (now() < end) {
        const release = await world.lockAsForeignClient();
        if (release) {
          foreign++;
          await sleep(span());
          release();
        }
        await sleep(release ? span() : FOREIGN_POLL);
      }
    };
    await Promise.all([times(6, ownLoop), times(6, foreignLoop)]);

    assert.ok(foreign > 0 && own >= foreign, `${own} turns beside ${foreign}`);
  }));

test("at most 16 waits of a process poll often, and a wait that ends frees its place", () =>
  simulate(0, async () => {
    const world = new World();
    const waits = await times(20, async (_, number) => {
      const name = `lock ${number}`;
      const release = await world.lockAsForeignClient(name);
      const { link, locks } = world.process(NEAR);
      return { link, release, granted: locks.request(name, () => {}) };
    });

    /** Returns the waits that send a request about every 50 ms, which is many times the usual rate. */
    const findFast = async () => {
      await sleep(1_500);
      for (const { link } of waits) link.requests = 0;
      await sleep(10_000);
      return waits.filter(({ link }) => link.requests > 180);
    };

    const fast = await findFast();
    assert.equal(fast.length, 16);

    for (const { release } of fast) release();
    assert.equal((await findFast()).length, 4);

    for (const { release } of waits) release();
    await Promise.all(waits.map(({ granted }) => granted));
  }));
