// Compares how soon a new process has acquired and released its first lock, and prints a Markdown table:
// node bench-start.mjs REDIS_URL.
import { execFileSync } from "node:child_process";
import process from "node:process";

const url = process.argv[2];
if (!url) throw new Error("usage: node bench-start.mjs REDIS_URL");

const ROUNDS = 21;

const tenure = (load) => ({
  load: `const { LockManager, redis } = ${load};`,
  pair: `const locks = new LockManager(redis(process.argv[1], { onWarning() {} }));
    await (await locks.acquire("start")).release();`,
});

const semaphore = (load) => ({
  load: `const { Redis } = ${load}("ioredis"), { Mutex } = ${load}("redis-semaphore");`,
  pair: `const mutex = new Mutex(new Redis(process.argv[1]), "start");
    await mutex.acquire();
    await mutex.release();`,
});

/** Each program is compared with the peer that is loaded in the same way. */
const rows = ["import", "require"].flatMap((how) => {
  const load = how === "import" ? "await import" : "require";
  const peer = { title: `redis-semaphore and ioredis, with \`${how}\``, ...semaphore(load), runs: [] };
  const ours = ["tenure", "tenure/redis"].map((entry) => ({
    title: `\`${entry}\`, with \`${how}\``,
    ...tenure(`${load}("${entry}")`),
    runs: [],
  }));
  return [...ours, peer].map((row) => Object.assign(row, { peer }));
});

/** Returns the ms from the program's first line until it has loaded the library and ended the pair, and its CPU time. */
function measure({ load, pair }) {
  const program = `(async () => {
    const start = performance.now();
    const startCpu = process.cpuUsage();
    ${load}
    const loaded = performance.now() - start;
    ${pair}
    const ended = performance.now() - start;
    const { user, system } = process.cpuUsage(startCpu);
    console.log(JSON.stringify({ loaded, ended, cpu: (user + system) / 1_000 }));
    process.exit();
  })();`;
  return JSON.parse(execFileSync(process.execPath, ["--eval", program, url], { cwd: import.meta.dirname }));
}

// The programs take turns, so that a change in the machine's load affects them all.
for (let round = 0; round < ROUNDS; round++) {
  for (const row of rows) row.runs.push(measure(row));
}

const median = ({ runs }, figure) => runs.map((run) => run[figure]).toSorted((a, b) => a - b)[runs.length >> 1];

console.log(`| Node ${process.versions.node} | loaded | first pair ended | of the peer's time | CPU time |`);
console.log("|---|---|---|---|---|");
for (const row of rows) {
  const ms = (figure) => `${median(row, figure).toFixed(0)}ms`;
  const ratio = median(row, "ended") / median(row.peer, "ended");
  console.log(`| ${row.title} | ${ms("loaded")} | ${ms("ended")} | ${ratio.toFixed(1)} | ${ms("cpu")} |`);
}
