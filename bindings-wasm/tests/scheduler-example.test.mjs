// Runs replicas of `examples/scheduler.ts` on Redis. Their job is a request to the test, which decides how it ends.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { execPath } from "node:process";
import { test } from "node:test";
import { promisify } from "node:util";

import { until } from "./behaviour/helpers.mjs";
import { freePort, startRedis } from "./servers.mjs";

const EXAMPLE = join(import.meta.dirname, "../examples/scheduler.ts");
const patience = { timeout: 120_000 };

/** A period from 1970 to 2033, then to 2096, so that none ends during a test. No retry comes in time either. */
const ONE_REQUEST = { PERIOD_SECONDS: "2000000000", RETRY_SECONDS: "3600" };
const QUICK_RETRIES = { ...ONE_REQUEST, RETRY_SECONDS: "0.05" };

/** Without these settings, clients wait for one TTL after a restart. */
const DURABLE = { appendonly: "yes", appendfsync: "always" };

/** `runs` gets each run of the job, which lasts until the test calls its `end` with an HTTP status. */
async function deployment(t, storeUrl, settings) {
  const runs = [];
  const replicas = [];
  const server = createServer((request, response) => {
    const replica = replicas[Number(request.url.slice(1))];
    runs.push({ replica, end: (status) => response.writeHead(status).end() });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());

  async function start() {
    const reportUrl = `http://127.0.0.1:${server.address().port}/${replicas.length}`;
    const child = spawn(execPath, [EXAMPLE], { env: { ...settings, TENURE_STORE: storeUrl, REPORT_URL: reportUrl } });
    const closed = once(child, "close");
    t.after(() => child.kill("SIGKILL"));

    let output = "";
    for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
    const replica = {
      printed: (text) => until(() => output.includes(text)),
      async stop() {
        child.kill("SIGTERM");
        assert.deepEqual(await closed, [0, null], output);
      },
    };
    replicas.push(replica);
    await replica.printed("scheduler started");
    return replica;
  }

  return { runs, start, run: (index) => until(() => runs[index]).then(() => runs[index]) };
}

test("during a rolling deployment of three replicas, the job finishes exactly once", patience, async (t) => {
  const redis = await startRedis();
  const { runs, start, run } = await deployment(t, redis.url, ONE_REQUEST);
  const old = new Set([await start(), await start(), await start()]);
  const fresh = [];
  let stoppedRuns = 0;

  // In the worst order, each step stops the replica that has just taken the job over.
  while (old.size > 0) {
    const { replica: holder } = await run(stoppedRuns);
    fresh.push(await start());
    const [leaving] = old.has(holder) ? [holder] : old;
    await leaving.stop();
    old.delete(leaving);
    if (leaving === holder) stoppedRuns++;
  }

  const last = await run(stoppedRuns);
  last.end(200);
  for (const replica of fresh) {
    if (replica !== last.replica) await replica.printed("report: not due");
  }
  for (const replica of fresh) await replica.stop();
  assert.equal(runs.length, stoppedRuns + 1);
});

test("SIGTERM ends a wait, and releases the lock of a running job without recording it", patience, async (t) => {
  const redis = await startRedis();
  const { runs, start, run } = await deployment(t, redis.url, ONE_REQUEST);
  const holder = await start();
  await run(0);
  const waiter = await start();
  await until(() => redis.cli("pubsub", "channels", "*report*")); // It listens for a wake-up.
  await waiter.stop();
  assert.equal(runs.length, 1);
  assert.equal(await redis.cli("exists", "report"), "1");

  await holder.stop();
  assert.equal(await redis.cli("exists", "report"), "0");
  await start();
  await run(1);
});

test("the job runs again in each period", patience, async (t) => {
  const redis = await startRedis();
  const { start, run } = await deployment(t, redis.url, { ...ONE_REQUEST, PERIOD_SECONDS: "1" });
  const replica = await start();
  for (const index of [0, 1, 2]) (await run(index)).end(200);
  await replica.stop();
});

test("a failed job is retried until it succeeds", patience, async (t) => {
  const redis = await startRedis();
  const { runs, start, run } = await deployment(t, redis.url, QUICK_RETRIES);
  const replica = await start();
  (await run(0)).end(500);
  await replica.printed("report: failed");

  (await run(1)).end(200);
  await replica.printed("report: not due");
  await replica.stop();
  assert.equal(runs.length, 2);
});

test("the scheduler outlasts an outage of the store, at start-up and later", patience, async (t) => {
  const port = await freePort();
  const { start, run } = await deployment(t, `redis://127.0.0.1:${port}`, QUICK_RETRIES);
  const replica = await start();
  await replica.printed("ECONNREFUSED");
  const redis = await startRedis(DURABLE, port);
  (await run(0)).end(200);
  await replica.printed("report: not due");

  // The new server has no record, so the job is due again.
  await redis.stop();
  await startRedis(DURABLE, port);
  (await run(1)).end(200);
  await replica.stop();
});

test("the example's types are correct", patience, async () => {
  const tsc = join(import.meta.dirname, "../node_modules/typescript/bin/tsc");
  const options = "--ignoreConfig --noEmit --strict --erasableSyntaxOnly --module nodenext --types node".split(" ");
  await promisify(execFile)(execPath, [tsc, ...options, EXAMPLE]).catch(({ stdout }) => assert.fail(stdout));
});
