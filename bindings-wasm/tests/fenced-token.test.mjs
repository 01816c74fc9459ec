// `fenced` with a token that was received, where it does not depend on the client.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { memoryUsage } from "node:process";
import { test } from "node:test";

import { PostgresFence, fenced } from "tenure";
import { Ticket, detach } from "tenure/ticket";
import { lockTransaction } from "tenure/transaction";

import { deferred, until } from "./behaviour/helpers.mjs";
import { openClient } from "./fenced/clients.mjs";
import {
  counter,
  hasWaiter,
  inOpenTransaction,
  isPending,
  managerOf,
  never,
  otherUrl,
  url,
} from "./fenced/database.mjs";
import { skipper } from "./skip-time.mjs";
import { serve } from "./workerd.mjs";

const limit = { timeout: 120_000 };
const open = (t, kind = "pg", address = url) => openClient(t, kind, address).db;

test("every entry point with PostgreSQL has it, and it takes a ticket's name and token", limit, async (t) => {
  const [pool, { name }, { locks }] = [open(t), await counter(t), managerOf(t)];
  const ticket = new Ticket((await detach(await locks.acquire(name))).expose());
  const require = createRequire(import.meta.url);

  for (const entry of ["tenure", "tenure/postgres", "tenure/slim"]) {
    for (const exported of [await import(entry), require(entry)]) {
      assert.equal(await exported.fenced(ticket.name, ticket.token, pool, () => entry), entry);
    }
  }
});

test("it keeps the limit for names, in which the suffix of a permit's slot does not count", limit, async (t) => {
  const pool = open(t);
  const longest = (await counter(t)).name.padEnd(1_024, "n");

  for (const name of [longest, `${longest}~slot~12`]) assert.equal(await fenced(name, 1n, pool, () => name), name);
  for (const name of [`${longest}n`, "é".repeat(513), `a~slot~${"1".repeat(2_000)}`]) {
    await assert.rejects(fenced(name, 1n, pool, never), { name: "RangeError", message: /at most 1024 bytes/ });
  }
});

test("an error quotes only the start of a long name", limit, async (t) => {
  const name = (await counter(t)).name.padEnd(1_024, "n");

  await inOpenTransaction(async (holder) => {
    await lockTransaction(holder, name);
    await inOpenTransaction(async (rival) => {
      const error = await lockTransaction(rival, name, { ifAvailable: true }).catch((denial) => denial);
      assert.ok(error.message.includes(`"${name.slice(0, 200)}..."`), error.message);
      assert.equal({ ...error }.lock, name);
    });
  });
});

test("a call that waits for the advisory lock gives way to a newer token behind it", limit, async (t) => {
  const [pool, { name }] = [open(t), await counter(t)];

  await inOpenTransaction(async (other) => {
    await lockTransaction(other, name);
    const late = fenced(name, 1n, pool, never);
    await until(hasWaiter);
    const current = fenced(name, 2n, pool, () => "done");

    await assert.rejects(late, { name: "StaleTokenError", highest: 2n });
    await other.query("COMMIT");
    assert.equal(await current, "done");
  });
});

test("a bad name or token is refused as by a fence, before a connection is taken", limit, async (t) => {
  const pool = open(t);
  const install = async (name, token) => new PostgresFence(name).install(pool, token);

  for (const args of [
    [undefined, 1n],
    ["\ud800", 1n],
    ["a", 1],
    ["a", "1"],
    ["a", 0n],
    ["a", 2n ** 63n],
    ["a", null],
  ]) {
    const expected = await install(...args).catch((error) => error);
    const message = /well-formed string|not a fencing token/;
    await assert.rejects(fenced(...args, pool, never), { name: expected.name, message });
  }
  await assert.rejects(fenced("a", 1n, pool), /fenced\(name, token, database, block\)/);
  await assert.rejects(fenced("a", 1n, pool, { ttl: 1 }, never), /no option "ttl"/);
  assert.equal(pool.totalCount, 0);
});

test("each call installs its token first, so it stays if the block fails", limit, async (t) => {
  const [pool, { name }] = [open(t), await counter(t)];
  await fenced(name, 1n, pool, () => {});
  await assert.rejects(fenced(name, 2n, pool, never), /the block has run/);
  await assert.rejects(fenced(name, 1n, pool, never), { name: "StaleTokenError" });
});

test("calls for one name wait in order without a connection, for 60 s by default", limit, async (t) => {
  const [pool, { name }, skip] = [open(t), await counter(t), skipper(t)];
  const [begun, resumed] = [deferred(), deferred()];
  const first = fenced(name, 1n, pool, () => {
    begun.resolve();
    return resumed.promise;
  });
  await begun.promise;

  const impatient = fenced(name, 1n, pool, never);
  const patient = [2n, 3n, 4n].map((token) => fenced(name, token, pool, { timeout: 600_000 }, () => token));
  assert.ok(await isPending(impatient));
  assert.equal(pool.totalCount, 1);
  await fenced(`${name} b`, 1n, pool, () => {});

  skip(60_000);
  await assert.rejects(impatient, { name: "FenceTimeoutError", message: /earlier fenced transaction/ });
  resumed.resolve();
  assert.deepEqual(await Promise.all([first, ...patient]), [undefined, 2n, 3n, 4n]);
});

test("nesting is refused, also with a lease's call, but two leases only wait", limit, async (t) => {
  const [pool, { name, holder }] = [open(t), await counter(t)];
  const [lease, other] = [await holder(1), await holder(1)];
  const nested = { name: "TypeError", message: /cannot be nested/ };

  await fenced(name, 1n, pool, async () => {
    await assert.rejects(fenced(name, 2n, pool, never), nested);
    await assert.rejects(fenced(name, 1n, open(t, "Knex"), never), nested);
    await assert.rejects(lease.fenced(pool, never), nested);
    await assert.rejects(managerOf(t).locks.fenced(name, pool, never), nested);

    await fenced(name, 1n, open(t, "pg", otherUrl), () => {});
    await fenced(`${name} b`, 1n, pool, () => {});
  });
  await lease.fenced(pool, async () => {
    await assert.rejects(fenced(name, 1n, pool, never), nested);
    await assert.rejects(other.fenced(pool, { timeout: 0 }, never), { name: "FenceTimeoutError" });
  });
});

test("nothing is kept for a name whose calls have ended", limit, async () => {
  const failing = { runTransaction: () => Promise.reject(new Error("no database")), runQuery: never };
  const heapUsed = () => {
    globalThis.gc();
    return memoryUsage().heapUsed;
  };

  const before = heapUsed();
  for (let index = 0; index < 40_000; index++) {
    const name = Buffer.alloc(1_000, `${index} `).toString();
    await assert.rejects(fenced(name, 1n, failing, never), /no database/);
  }
  assert.ok(heapUsed() - before < 10_000_000);
});

test("in a Worker, a request that was cancelled does not block the name", limit, async (t) => {
  const onDate = async (date) => {
    const origin = await serve(t, join(import.meta.dirname, "pages/fenced-worker.js"), { date });
    const send = async (method) => (await fetch(origin, { method })).text();

    assert.equal(await send("POST"), "abandoned");
    return Promise.all(["GET", "GET", "GET"].map(send));
  };

  // Before 2024-10-14, one request cannot wake another, so only the database orders their calls.
  const [unordered, ordered] = await Promise.all(["2024-10-01", "2026-01-01"].map(onDate));
  assert.match(unordered.join(""), /^[123]{3}$/);
  assert.deepEqual(ordered, ["1", "1", "1"]);
});
