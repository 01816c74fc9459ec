// A process of bench-fleet.mjs that waits for a held lock, from each message "wait" until the next "leave".
import process from "node:process";

import { LockManager, redis } from "tenure";

import { quiet } from "./behaviour/helpers.mjs";

const [url, name] = process.argv.slice(2);
const locks = new LockManager(redis(url, quiet));
let leaving;

/** Any other end of the wait fails the process, and with it the benchmark. */
async function waitUntil(signal) {
  try {
    await locks.acquire(name, { signal });
  } catch (error) {
    if (signal.aborted) return;
    throw error;
  }
  throw new Error(`${name} was not held`);
}

process.on("message", (command) => {
  if (command === "wait") {
    leaving = new AbortController();
    void waitUntil(leaving.signal);
  } else {
    leaving.abort();
  }
  process.send("done");
});
process.on("disconnect", () => process.exit());
process.send("ready");
