// The program for tenure-driver-check on the npm package, with all names at once.
import { writeSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import { LockManager } from "tenure";

const [port, ttl, steps] = process.argv.slice(2, 5).map(Number);
const locks = new LockManager(`redis://127.0.0.1:${port}`, { ttl });
const sleeper = new Int32Array(new SharedArrayBuffer(4));

async function work(name, lease) {
  const { token } = lease;
  try {
    for (let step = 1; step <= ttl / 5; step++) {
      lease.check();
      lease.signal.throwIfAborted();
      writeSync(1, `step ${name} ${token}\n`);
      Atomics.wait(sleeper, 0, 0, 10);
      if (step % steps === 0) await setImmediate();
    }
  } catch (error) {
    writeSync(1, `stop ${name} ${token}\n`);
    throw error;
  }
}

const run = (name) => locks.request(name, (lease) => work(name, lease)).catch(console.error);
await Promise.all(process.argv.slice(5).map(run));
await locks.close();
