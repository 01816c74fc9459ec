// Eight clients of the npm package redlock take turns at one lock. Prints as contest.py does.

const Redis = require("ioredis");
const Redlock = require("redlock");

const port = Number(process.argv[2]);
const [CLIENTS, SECONDS] = [8, 5];

async function takeTurns(who, turns) {
  const redis = new Redis(port);
  const redlock = new Redlock([redis], { retryCount: -1 });
  const end = performance.now() + SECONDS * 1000;
  for (let asked; (asked = performance.now()) < end; ) {
    const lock = await redlock.lock("bench-peer", 30_000);
    const granted = performance.now();
    if (granted < end) turns.push({ who, wait: granted - asked });
    await lock.unlock();
  }
  await redis.quit();
}

async function main() {
  const [clients, turns] = [[...Array(CLIENTS).keys()], []];
  await Promise.all(clients.map((who) => takeTurns(who, turns)));
  const handOffs = turns.filter(({ who }, at) => at > 0 && who !== turns[at - 1].who);
  const every = handOffs.map(({ wait }) => wait).sort((a, b) => a - b);
  const counts = clients.map((client) => turns.filter(({ who }) => who === client).length);
  const at = (part) => every[Math.floor((every.length * part) / 100)] * 1000;
  const spread = Math.max(...counts) / Math.max(Math.min(...counts), 1);
  console.log(every.length / SECONDS, at(50), at(99), spread);
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
