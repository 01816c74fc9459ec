// PostgreSQL behind a pooler that announces a counter at login, as Supavisor and PgDog do. Sooner or later that is the
// process ID of a backend.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { postgres } from "tenure";

import { quiet, until } from "./behaviour/helpers.mjs";
import { linkTo } from "./link.mjs";
import { startPgbouncer, startPostgres } from "./servers.mjs";

const limit = { timeout: 120_000 };

/** The type and the length of the message `BackendKeyData`, which the process ID follows. */
const KEY_DATA = Buffer.from("K\0\0\0\x0c");
const CANCEL_CODE = 80_877_102;

const server = await startPostgres();
const poolOf = (connectionString) => new pg.Pool({ connectionString, allowExitOnIdle: true }).on("error", () => {});
const direct = poolOf(server.url);
await postgres(direct).init();

/** Starts PgBouncer with one backend, behind a relay that announces that backend's ID and counts connections. */
async function startCountingPooler(t) {
  const pooler = new URL(await startPgbouncer(server.port));
  const first = poolOf(pooler.href);
  const [{ pid }] = (await first.query("SELECT pg_backend_pid() AS pid")).rows;
  await first.end();

  const counts = { cancels: 0, closed: 0 };
  const relay = createServer((client) => {
    const upstream = connect(pooler.port, "127.0.0.1").on("error", () => {});
    client.on("error", () => {}).on("close", () => counts.closed++);
    client.once("data", (request) => (counts.cancels += Number(request.readInt32BE(4) === CANCEL_CODE)));
    upstream.on("data", (reply) => {
      const at = reply.indexOf(KEY_DATA);
      if (at >= 0) reply.writeInt32BE(pid, at + KEY_DATA.length);
    });
    client.pipe(upstream).pipe(client);
  });
  await once(relay.listen(0, "127.0.0.1"), "listening");
  t.after(() => relay.close());
  return { url: `postgres://postgres@127.0.0.1:${relay.address().port}/postgres`, counts };
}

async function blockedBackends() {
  return (await direct.query("SELECT FROM pg_stat_activity WHERE wait_event_type = 'Lock'")).rowCount;
}

/** Lets an acquire at `url` time out at the server, and runs `then` while its table is still locked. */
async function afterTimeout(url, then) {
  const pool = poolOf(url);
  const store = postgres(pool, quiet);
  const request = { kind: "acquire", nonce: 1n, term: 60_000_000, block: false };
  const acquire = (signal) => store.ask({ lock: "a", request, signal, hint() {} });
  await acquire(AbortSignal.timeout(60_000));

  const administrator = await direct.connect();
  await administrator.query("BEGIN; LOCK tenure_v1_lease");
  try {
    const timeout = new AbortController();
    const failed = assert.rejects(acquire(timeout.signal));
    await until(async () => (await blockedBackends()) === 1);
    timeout.abort(new DOMException("timed out", "TimeoutError"));
    await failed;
    await then();
  } finally {
    await administrator.query("ROLLBACK");
    administrator.release();
    await pool.end();
  }
}

for (const [kind, open] of Object.entries({ pg: poolOf, "postgres.js": postgresJs })) {
  test(`${kind} does not listen behind it`, limit, async (t) => {
    const client = open((await startCountingPooler(t)).url);
    t.after(() => client.end());

    const outcome = await new Promise((resolve) => {
      const store = postgres(client, { onWarning: resolve });
      t.after(() => store.close());
      // A new subscription wakes its waiters.
      const hint = () => resolve("listens");
      store.ask({ lock: "a", request: { kind: "watch", nonce: 1n }, signal: new AbortController().signal, hint });
    });
    assert.match(outcome, /waiters poll/);
  });
}

test("nothing is cancelled through it", limit, async (t) => {
  const { url, counts } = await startCountingPooler(t);
  // The statement's connection closes, and the one that has asked the pooler.
  await afterTimeout(url, () => until(() => counts.closed >= 2));
  assert.equal(counts.cancels, 0);
});

test("a statement is still cancelled through a plain proxy", limit, async (t) => {
  const { host } = await linkTo(t, server.port);
  await afterTimeout(`postgres://postgres@${host}/postgres`, () => until(async () => (await blockedBackends()) === 0));
});
