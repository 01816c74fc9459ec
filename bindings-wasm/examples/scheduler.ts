// A scheduler inside a service. Every replica runs it, and the job succeeds once a day, also during a deployment.
// TENURE_STORE=redis://127.0.0.1:6379 REPORT_URL=http://127.0.0.1:8080/report node scheduler.ts
import { env } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";

import { LockManager, redis } from "tenure/redis";

const PERIOD_MS = Number(env.PERIOD_SECONDS ?? 86_400) * 1_000;
const RETRY_MS = Number(env.RETRY_SECONDS ?? 300) * 1_000;
const AT_MOST_MS = 3_600_000;

type Job = (signal: AbortSignal) => Promise<void>;

/** Requests the job now, when a period begins, and every `RETRY_MS` in between, until `shutdown` aborts. */
async function schedule(locks: LockManager, name: string, job: Job, shutdown: AbortSignal): Promise<void> {
  const options = { oncePer: PERIOD_MS, atMost: AT_MOST_MS, signal: shutdown };
  while (!shutdown.aborted) {
    const nextPeriod = (Math.floor(Date.now() / PERIOD_MS) + 1) * PERIOD_MS;
    try {
      await locks.request(name, options, async (lease) => {
        if (!lease) return console.log(`${name}: not due`);
        await job(AbortSignal.any([lease.signal, shutdown]));
      });
    } catch (error) {
      if (!shutdown.aborted) console.error(`${name}: failed`, error);
    }

    const pause = Math.min(RETRY_MS, Math.max(0, nextPeriod - Date.now()));
    await sleep(pause, undefined, { signal: shutdown }).catch(() => {}); // rejects only at shutdown
  }
}

async function sendReport(signal: AbortSignal): Promise<void> {
  const response = await fetch(env.REPORT_URL!, { method: "POST", signal });
  if (!response.ok) throw new Error(`the report was refused with status ${response.status}`);
}

const shutdown = new AbortController();
process.once("SIGTERM", () => shutdown.abort());

const store = redis(env.TENURE_STORE!);
console.log("scheduler started");
await schedule(new LockManager(store), "report", sendReport, shutdown.signal);
await store.close(); // only now, because closing releases no lock
