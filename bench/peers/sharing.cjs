// Clients of the npm package redis-semaphore contend for one semaphore, with its default retry interval.
// Arguments: port, clients, limit, (unused), and the hold, the pause and the whole run in milliseconds.
// Prints one line for each turn: client, whether it wrote, and when it asked, was granted and ended, in seconds.

const { setTimeout: sleep } = require("node:timers/promises");

const Redis = require("ioredis");
const { Semaphore } = require("redis-semaphore");

const [port, clients, limit, , hold, pause, duration] = process.argv.slice(2).map(Number);

/**
 * @param {import("ioredis").Redis} redis
 * @param {number} client
 * @param {number} start
 * @returns {Promise<string[]>}
 */
async function takeTurns(redis, client, start) {
  const now = () => (performance.now() - start) / 1000;
  const semaphore = new Semaphore(redis, "bench-peer-semaphore", limit, { acquireTimeout: 2 * duration });
  const turns = [];
  for (let asked; (asked = now()) < duration / 1000; ) {
    await semaphore.acquire();
    const granted = now();
    await sleep(hold);
    turns.push(`${client} false ${asked} ${granted} ${now()}`);
    await semaphore.release();
    if (pause > 0) await sleep(pause);
  }
  await redis.quit();
  return turns;
}

/** @returns {Promise<void>} */
async function main() {
  const connections = Array.from({ length: clients }, () => new Redis(port, "127.0.0.1"));
  await Promise.all(connections.map((redis) => redis.ping()));
  const start = performance.now();
  const turns = await Promise.all(connections.map((redis, client) => takeTurns(redis, client, start)));
  console.log(turns.flat().join("\n"));
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
