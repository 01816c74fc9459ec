// The fenced cases on the ORMs that are too large for CI, and the guide's settings for drizzle-kit.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { execPath } from "node:process";
import { test } from "node:test";
import { promisify } from "node:util";

import * as mikroOrm from "@mikro-orm/postgresql";
import { PrismaPg } from "@prisma/adapter-pg";
import { Sequelize } from "sequelize";
import { LockManager, postgres } from "tenure";
import { lockTransaction } from "tenure/transaction";
import { DataSource } from "typeorm";

import { quiet, until } from "../behaviour/helpers.mjs";
import { describeFenced } from "../fenced/cases.mjs";
import { savepointWith } from "../fenced/clients.mjs";
import {
  TTL,
  admin,
  counter,
  hasWaiter,
  inOpenTransaction,
  managerOf,
  never,
  otherUrl,
  url,
} from "../fenced/database.mjs";
import { blocksOf, evaluate } from "../fenced/guide.mjs";
import { describeMikroOrm } from "../mikro-orm-cases.mjs";
import { skipper } from "../skip-time.mjs";
import { describeTransactionLock } from "../transaction-lock-cases.mjs";

const limit = { timeout: 300_000 };

/** These keep Prisma from downloading its engine for migrations, and from looking for updates. */
const OFFLINE = { PRISMA_SCHEMA_ENGINE_BINARY: "/bin/false", CHECKPOINT_DISABLE: "1" };

function run(program, args, cwd = import.meta.dirname) {
  const options = { cwd, env: { ...process.env, ...OFFLINE } };
  const running = promisify(execFile)(execPath, [join(import.meta.dirname, program), ...args], options);
  return running.catch(({ stdout, stderr }) => assert.fail(`${stdout}${stderr}`));
}

await run("node_modules/prisma/build/index.js", ["generate", "--no-hints", "--schema=schema.prisma"]);
const { PrismaClient } = (await import("@prisma/client")).default;

// The adapter takes a pool of another copy of `pg` for settings, and would then connect to the default address.
const { Pool: PrismaPool } = createRequire(import.meta.resolve("@prisma/adapter-pg"))("pg");

const [functions] = blocksOf("guide/fencing", "Other clients");
const { forTypeOrm, forSequelize } = evaluate(functions, ["forTypeOrm", "forSequelize"]);

const openTypeOrm = (address, poolSize) => new DataSource({ type: "postgres", url: address, poolSize }).initialize();

/** The default timeout outlasts the time that the cases skip. */
function openPrisma(address, size, options = { timeout: 2 * TTL }) {
  const pool = new PrismaPool({ connectionString: address, max: size }).on("error", () => {});
  const prisma = new PrismaClient({ adapter: new PrismaPg(pool), transactionOptions: { maxWait: 60_000, ...options } });
  const sql = (transaction, text) => transaction.$queryRawUnsafe(text);
  return {
    db: prisma,
    lockClient: pool,
    sql,
    savepoint: savepointWith(sql),
    inTransaction: (work) => prisma.$transaction((transaction) => work(transaction, transaction)),
    isolation: (level) => ({ isolationLevel: level.replaceAll(/(?:^| )(.)/g, (_, first) => first.toUpperCase()) }),
    close: () => prisma.$disconnect().then(() => pool.end()),
  };
}

describeFenced("Prisma", openPrisma);

describeFenced("TypeORM", async (address, size) => {
  const dataSource = await openTypeOrm(address, size);
  return {
    db: forTypeOrm(dataSource),
    lockClient: dataSource.driver.master,
    sql: (manager, text) => manager.query(text),
    savepoint: (manager, work) => manager.transaction(work),
    inTransaction: (work) => dataSource.transaction((manager) => work(forTypeOrm(manager), manager)),
    within: forTypeOrm,
    isolation: (level) => level.toUpperCase(),
    close: () => dataSource.destroy(),
  };
});

describeFenced("Sequelize", (address, max) => {
  const sequelize = new Sequelize(address, { logging: false, pool: { max } });
  const nestedIn = (transaction) => ({
    ...forSequelize(sequelize),
    runTransaction: (work) => sequelize.transaction({ transaction }, work),
  });
  return {
    db: forSequelize(sequelize),
    sql: (transaction, text) => sequelize.query(text, { transaction, type: "SELECT" }),
    savepoint: (transaction, work) => sequelize.transaction({ transaction }, work),
    inTransaction: (work) => sequelize.transaction((transaction) => work(nestedIn(transaction), transaction)),
    within: nestedIn,
    isolation: (level) => ({ isolationLevel: level.toUpperCase() }),
    close: () => sequelize.close(),
  };
});

describeTransactionLock("Prisma", openPrisma);

describeMikroOrm("MikroORM 7", mikroOrm);

describeTransactionLock("TypeORM", async (address, size) => {
  const dataSource = await openTypeOrm(address, size);
  return {
    sql: (manager, text) => manager.query(text),
    inTransaction: (work) => dataSource.transaction((manager) => work(manager, manager)),
    db: dataSource.manager,
    close: () => dataSource.destroy(),
  };
});

describeTransactionLock("Sequelize", (address, max) => {
  const sequelize = new Sequelize(address, { logging: false, pool: { max } });
  const queryIn = (transaction) => (text) => sequelize.query(text, { transaction });
  return {
    sql: (transaction, text) => sequelize.query(text, { transaction, type: "SELECT" }),
    inTransaction: (work) => sequelize.transaction((transaction) => work(queryIn(transaction), transaction)),
    db: queryIn(undefined),
    close: () => sequelize.close(),
  };
});

test("Prisma's timeouts do not roll back under a running block", limit, async (t) => {
  const { db, sql, close } = openPrisma(url, 2, { timeout: 1 });
  t.after(close);
  const { name, holder, total } = await counter(t);
  const lease = await holder(1);
  let finished = 0;
  const longBlock = async (transaction) => {
    await sql(transaction, "SELECT pg_sleep(0.1)::text");
    await transaction.counters.update({ where: { name }, data: { total: { increment: 1 } } });
    finished++;
  };

  for (const client of [db, db.$extends({})]) {
    await lease.fenced(client, { transaction: { timeout: TTL } }, longBlock);
    await assert.rejects(lease.fenced(client, longBlock), /outlasted its timeout of 1 ms/);
  }
  assert.deepEqual([finished, await total()], [4, 2]);
});

test("a wait for a transaction's lock does not count towards Prisma's timeout", limit, async (t) => {
  const skip = skipper(t);
  const { db, close } = openPrisma(url, 2, { timeout: 60_000 });
  t.after(close);
  const { name, holder } = await counter(t);
  const lease = await holder(1);

  await inOpenTransaction(async (other) => {
    await lockTransaction(other, name);
    const waiting = lease.fenced(db, () => "done");
    await until(hasWaiter);
    skip(61_000);
    await other.query("COMMIT");
    assert.equal(await waiting, "done");
  });
});

test("Prisma's timeout is the call's, else the client's, else 5 s", limit, async (t) => {
  const skip = skipper(t);
  for (const [ofCall, ofClient, timeout] of [
    [{ timeout: 70_000 }, { timeout: 60_000 }, 70_000],
    [{}, { timeout: 60_000 }, 60_000],
    [undefined, {}, 5_000],
  ]) {
    const { db, close } = openPrisma(url, 2, ofClient);
    t.after(close);
    const [{ name, total }, { locks }] = [await counter(t), managerOf(t)];

    const overlong = locks.fenced(name, db, { transaction: ofCall }, (transaction) => {
      skip(timeout + 1_000);
      return transaction.counters.update({ where: { name }, data: { total: 1 } });
    });
    const message = new RegExp(`rolled back, because it outlasted its timeout of ${timeout} ms: raise`);
    await assert.rejects(overlong, { name: "Error", message });
    assert.equal(await total(), 0);
  }
});

test("a TypeORM subscriber that fails after every commit does not keep the block from running", limit, async (t) => {
  const dataSource = await openTypeOrm(url, 2);
  t.after(() => dataSource.destroy());
  const [{ name, total }, { locks, warnings }] = [await counter(t), managerOf(t)];
  const own = new Error("the hook's own");
  dataSource.subscribers.push({ afterTransactionCommit: () => Promise.reject(own) });

  const call = locks.fenced(name, forTypeOrm(dataSource), (manager) =>
    manager.query(`UPDATE counters SET total = 1 WHERE name = '${name}'`),
  );
  await assert.rejects(call, (error) => error === own);
  assert.deepEqual([await total(), warnings.length], [1, 1]);
});

test("the error of an after-commit hook is passed on, and the commit is counted", limit, async (t) => {
  const sequelize = new Sequelize(url, { logging: false });
  t.after(() => sequelize.close());
  const { name, holder, total } = await counter(t);
  const [lease, own] = [await holder(1), new Error("the hook's own")];

  const call = lease.fenced(forSequelize(sequelize), async (transaction) => {
    transaction.afterCommit(() => Promise.reject(own));
    await sequelize.query(`UPDATE counters SET total = 1 WHERE name = '${name}'`, { transaction });
  });
  await assert.rejects(call, (error) => error === own);
  await lease.release();
  assert.throws(() => lease.check(), { committed: await total(), commitUnknown: false });
});

test("TypeORM is refused if it caches every query", limit, async (t) => {
  const dataSource = await new DataSource({ type: "postgres", url, cache: { alwaysEnabled: true } }).initialize();
  t.after(() => dataSource.destroy());
  const refusal = { name: "TypeError", message: /turn off TypeORM's cache.alwaysEnabled/ };

  await assert.rejects(managerOf(t).locks.fenced("cached", forTypeOrm(dataSource), never), refusal);
  await dataSource.transaction((manager) => assert.rejects(lockTransaction(manager, "cached"), refusal));
});

test("a wrapped TypeORM client renews its leases", limit, async (t) => {
  const dataSource = await openTypeOrm(url, 2);
  t.after(() => dataSource.destroy());
  const query = async (text, values) => ({ rows: await dataSource.query(text, values) });
  const expiry = () => admin("SELECT expires_at::text FROM tenure_v1_lease WHERE name = 'wrapped'");
  const errors = [];

  const locks = new LockManager(postgres({ query }, quiet), { ttl: 12_000, onError: (error) => errors.push(error) });
  await locks.request("wrapped", async () => {
    for (let renewals = 0; renewals < 2; renewals++) {
      const before = await expiry();
      await until(async () => (await expiry()) !== before);
    }
  });
  assert.deepEqual(errors, []);
});

test("drizzle-kit leaves Tenure's tables and its sequence alone", limit, async (t) => {
  const folder = mkdtempSync(join(import.meta.dirname, "node_modules/.project-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const [config, schema] = blocksOf("guide/fencing", "Migration tools")[0].split("// schema.ts");
  const settings = `dialect: "postgresql", schema: "./schema.ts", dbCredentials: { url: "${otherUrl}" }, tablesFilter`;
  writeFileSync(join(folder, "drizzle.config.ts"), `${config}export default { ${settings} };`);
  writeFileSync(join(folder, "schema.ts"), `import { pgSequence } from "drizzle-orm/pg-core";${schema}`);
  const count = (pattern) => admin(`SELECT count(*)::int FROM pg_class WHERE relname LIKE '${pattern}'`, otherUrl);
  const before = await count("tenure%");

  await run("node_modules/drizzle-kit/bin.cjs", ["push", "--force"], folder);
  assert.deepEqual([await count("tenure%"), await count("counters")], [before, 0]);
});

test("the block's transaction has the client's type", limit, () => {
  const options = ["--ignoreConfig", "--noEmit", "--strict", "--skipLibCheck", "--module", "nodenext"];
  return run("../../node_modules/typescript/bin/tsc", [...options, "usage.mts"]);
});
