// PostgreSQL with a synchronous standby that has gone away: a commit that stops waiting for it is no success.
import assert from "node:assert/strict";
import { test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { LockManager, PostgresFence, postgres } from "tenure";

import { quiet, until } from "./behaviour/helpers.mjs";
import { startPostgres } from "./servers.mjs";

const limit = { timeout: 120_000 };
const { port, url } = await startPostgres(["synchronous_standby_names=*", "client_min_messages=error"]);
const standby = await startPostgres([], port);

async function open(t, Kind) {
  const client = new Kind({ connectionString: url }).on("error", () => {});
  if (Kind === pg.Client) await client.connect();
  t.after(() => client.end());
  return client;
}

test("a client whose notices cannot be seen gets a warning", limit, async (t) => {
  const pool = await open(t, pg.Pool);
  await postgres(pool).init();
  const isWarned = async (client) => {
    const warnings = [];
    await new LockManager(postgres(client, { onWarning: (text) => warnings.push(text) })).request("a", () => {});
    return warnings.some((text) => text.includes("notices do not reach"));
  };
  assert.equal(await isWarned(pool), false);
  assert.equal(await isWarned(await open(t, pg.Client)), false);
  assert.equal(await isWarned({ query: (text, values) => pool.query(text, values) }), true);
  const sql = postgresJs(url, { onnotice() {} });
  t.after(() => sql.end());
  assert.equal(await isWarned(sql), true);
});

for (const Kind of [pg.Pool, pg.Client]) {
  const name = Kind === pg.Pool ? "pool" : "client";
  test(`a cancelled wait for the standby has an unknown outcome on a ${name}`, limit, async (t) => {
    const [client, operator] = [await open(t, Kind), await open(t, pg.Client)];
    const store = postgres(client, quiet);
    await standby.stop();
    const signal = AbortSignal.timeout(100_000);
    const isUnknown = async (request) => {
      let outcome;
      const settled = request.then(
        (result) => (outcome = { result }),
        (error) => (outcome = error),
      );
      const cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
      await until(async () => outcome !== undefined || (await operator.query(cancel)).rowCount > 0);
      await settled;
      assert.equal(outcome.failure?.kind, "unknown", outcome.message ?? "it succeeded without the standby");
      assert.match(outcome.message, /synchronous standby was cancelled/);
    };
    for (const [locks, lock] of [
      [store, name],
      [store.sharing.readers, `${name} readers`],
    ]) {
      // The second acquire finds the first one's commit.
      for (const kind of ["acquire", "acquire", "renew"]) {
        const request = { kind, nonce: 1n, term: 600_000_000, block: false };
        await isUnknown(locks.ask({ lock, request, signal }));
      }
    }
    await isUnknown(store.raiseFence(`${name}~done`, 5n, signal));
    await isUnknown(new PostgresFence(name).install(client, 5n));
    await isUnknown(new PostgresFence(name).installRead(client, 6n));
  });
}
