// PostgreSQL behind Pgpool-II. With one server, it announces the backend's own process ID.
import assert from "node:assert/strict";
import { test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { LockManager, postgres } from "tenure";

import { quiet } from "./behaviour/helpers.mjs";
import { inner } from "./inner.mjs";
import { linkTo } from "./link.mjs";
import { startPgpool, startPostgres } from "./servers.mjs";

const limit = { timeout: 90_000 };
const server = await startPostgres();
const poolOf = (connectionString) => new pg.Pool({ connectionString, allowExitOnIdle: true }).on("error", () => {});
const direct = poolOf(server.url);
await postgres(direct).init();

async function clientOf(url) {
  const client = new pg.Client(url);
  await client.connect();
  return client;
}

/** Starts to wait, and resolves to how the store does that. */
async function waiting(client) {
  const outcome = await new Promise((resolve) => {
    const store = postgres(client, { onWarning: (text) => resolve({ store, text }) });
    // A new subscription wakes its waiters.
    const hint = () => resolve({ store, text: "listens" });
    store.ask({ lock: "a", request: { kind: "watch", nonce: 1n }, signal: new AbortController().signal, hint });
  });
  await outcome.store.close();
  await client.end();
  return outcome.text;
}

test("no client listens behind Pgpool-II", limit, async () => {
  const url = await startPgpool(server.port, "streaming_replication");
  for (const open of [poolOf, clientOf, postgresJs]) {
    const client = await open(url);
    assert.ok(await new LockManager(postgres(client, quiet)).request("b", (lease) => lease.token));
    assert.match(await waiting(client), /waiters poll/, open.name);
  }
});

test("pools listen behind a plain proxy, and a direct connection causes no error", limit, async (t) => {
  const { host } = await linkTo(t, server.port);
  const { mock } = t.mock.method(pg.Client.prototype, "query");
  for (const open of [poolOf, clientOf]) assert.equal(await waiting(await open(server.url)), "listens");
  const proxied = `postgres://postgres@${host}/postgres`;
  assert.match(await waiting(await clientOf(proxied)), /waiters poll/);
  assert.ok(mock.calls.every((call) => !/pool_version/.test(call.arguments[0])));
  for (const open of [poolOf, postgresJs]) assert.equal(await waiting(open(proxied)), "listens");
});

test("a local proxy that has the client's port by chance is noticed", async () => {
  const { PoolerCheck } = await inner("stores/postgres/poolers");
  const pid = 7;
  const check = (clientAddress, remotePort) => {
    const row = [pid, 40_000, "127.0.0.1", "5432", clientAddress];
    return new PoolerCheck().refuse(row, pid, { localPort: 40_000, remoteAddress: "127.0.0.1", remotePort });
  };

  await check("127.0.0.1", 5432);
  await assert.rejects(check("127.0.0.1", 9999), /a pooler or a proxy/);
  // Address translation keeps the client's port.
  await check("127.0.0.2", 9999);
});

test("a mode that replicates statements is refused by name", limit, async (t) => {
  const url = await startPgpool(server.port, "native_replication");
  for (const client of [poolOf(url), postgresJs(url)]) {
    t.after(() => client.end());
    const { cause } = await new LockManager(postgres(client, quiet)).request("a", assert.fail).catch((error) => error);
    assert.match(`${cause?.kind}: ${cause?.message}`, /^unsafe_settings: .*native_replication/);
  }
});
