// The npm package redlock, on as many servers as there are ports.

const Redis = require("ioredis");
const Redlock = require("redlock");

const BUSY = 75;
const [ports, name, seconds, patience] = process.argv.slice(2);

async function main() {
  const servers = ports.split(",").map((port) => new Redis(Number(port)));
  const retryCount = patience === "wait" ? -1 : 0;
  const redlock = new Redlock(servers, { retryCount, retryDelay: 50, retryJitter: 50 });
  const lock = await redlock.lock(name, seconds * 1000).catch((error) => {
    if (error.name !== "LockError") throw error;
    process.exit(BUSY);
  });
  console.log("held");
  for await (const _ of process.stdin);
  await lock.unlock();
  await redlock.quit();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
