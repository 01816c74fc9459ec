// Fake timers for Node, Bun and Deno.
import FakeTimers from "@sinonjs/fake-timers";

const { setTimeout: setRealTimeout } = globalThis;

/**
 * Runs `action(clock)`, and skips to the next timer whenever it waits, so it must do no I/O. Leases also count real time
 * under fake timers, so they still need a long TTL.
 */
export async function inFakeTime(action) {
  const toFake = ["setTimeout", "clearTimeout", "Date"];
  const clock = FakeTimers.install({ now: Date.now(), toFake, shouldClearNativeTimers: true });
  try {
    const result = action(clock);
    const settled = result.then(() => true);
    for (let timers = 0; timers < 1_000; timers++) {
      if (await Promise.race([settled, new Promise((resolve) => setRealTimeout(resolve))])) return await result;
      clock.next();
    }
    throw new Error("still waiting after 1,000 fake timers");
  } finally {
    clock.uninstall();
  }
}
