// Tasks of one process share one connection, and each builds its own semaphore of the npm package redis-semaphore.
// Arguments: port, tasks, limit, grants in all, and the hold in milliseconds. Prints the whole time and the longest
// wait, in seconds.

const { setTimeout: sleep } = require("node:timers/promises");

const Redis = require("ioredis");
const { Semaphore } = require("redis-semaphore");

const [port, tasks, limit, grants, hold] = process.argv.slice(2).map(Number);

/** @returns {Promise<void>} */
async function main() {
  const redis = new Redis(port, "127.0.0.1");
  await redis.ping();
  let [left, longest] = [grants, 0];
  const task = async () => {
    const semaphore = new Semaphore(redis, "bench-peer-crowd", limit, { acquireTimeout: 600_000 });
    while (left-- > 0) {
      const asked = performance.now();
      await semaphore.acquire();
      longest = Math.max(longest, performance.now() - asked);
      await sleep(hold);
      await semaphore.release();
    }
  };
  const started = performance.now();
  await Promise.all(Array.from({ length: tasks }, task));
  console.log(`${(performance.now() - started) / 1000} ${longest / 1000}`);
  await redis.quit();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
