// The cases that every version of MikroORM runs. Its identity map must never answer a read under the lock.
import assert from "node:assert/strict";
import { describe, test } from "node:test";

import { memory } from "tenure";
import { lockTransaction } from "tenure/transaction";

import { deferred, until } from "./behaviour/helpers.mjs";
import { describeFenced } from "./fenced/cases.mjs";
import { admin, hasWaiter, managerOf, never, url } from "./fenced/database.mjs";
import { blocksOf, evaluate } from "./fenced/guide.mjs";
import { describeTransactionLock, holding, limit } from "./transaction-lock-cases.mjs";

const DEPOSITS = 8;
const NOT_EMPTY = { name: "TypeError", message: /already has entities.*em\.fork\(\)\.transactional/ };

class Account {}

const properties = { id: { type: "number", primary: true }, balance: { type: "number" } };
await admin("CREATE TABLE account (id serial PRIMARY KEY, balance integer NOT NULL)");

// The fence of the account outlasts a test, so its tokens must too.
const store = memory();

const [example] = blocksOf("guide/transaction-lock", "MikroORM");
const { deposit } = evaluate(example.replace(/^import .*/, ""), ["deposit"], { lockTransaction, Account });

const FORMS = {
  "the guide's transaction lock": (em) => deposit(em, 1),
  fenced: (em, locks) => locks.fenced("account:7", em, addOne),
};

/** The second argument has the exports of `@mikro-orm/postgresql`, and `settings` the options that only this version has. */
export function describeMikroOrm(title, { EntitySchema, MikroORM }, settings) {
  const entities = [new EntitySchema({ class: Account, properties })];
  const open = (clientUrl, max, options) =>
    MikroORM.init({ clientUrl, entities, pool: { min: 0, max }, ...settings, ...options });

  describeFenced(title, async (address, size) => asClient(await open(address, size)));
  describeTransactionLock(title, async (address, size) => asClient(await open(address, size)));

  /** Resolves to the global `EntityManager`. The accounts 7 and 8 are empty. */
  async function connect(t, options) {
    await admin("TRUNCATE account; INSERT INTO account VALUES (7, 0), (8, 0)");
    const orm = await open(url, DEPOSITS, options);
    t.after(() => orm.close());
    return orm.em;
  }

  describe(`the caches of ${title}`, () => {
    testForms(connect);
    testRefusals(connect);
    testTransactions(connect);
  });
}

function asClient(orm) {
  return {
    db: orm.em.fork(),
    sql: (em, text) => em.execute(text),
    savepoint: (em, work) => em.transactional(work),
    inTransaction: (work) => orm.em.fork().transactional((em) => work(em, em)),
    isolation: (isolationLevel) => ({ isolationLevel }),
    close: () => orm.close(),
  };
}

const balanceOf = (id) => admin(`SELECT balance FROM account WHERE id = ${id}`);

/** Resolves to the `EntityManager` of a request that has loaded the account 7. */
async function requestOn(em) {
  const request = em.fork();
  await request.findOneOrFail(Account, 7);
  return request;
}

async function addOne(em) {
  (await em.findOneOrFail(Account, 7)).balance += 1;
}

function testForms(connect) {
  for (const [title, form] of Object.entries(FORMS)) {
    test(`${title} keeps every deposit of requests that have loaded the account`, limit, async (t) => {
      const em = await connect(t);
      const { locks } = managerOf(t, store);
      const requests = await Promise.all(Array.from({ length: DEPOSITS }, () => requestOn(em)));

      await Promise.all(requests.map((request) => form(request, locks)));
      await Promise.all(requests.map((request) => request.flush()));
      assert.equal(await balanceOf(7), DEPOSITS);
    });

    test(`${title} neither writes, drops nor detaches the request's own changes`, limit, async (t) => {
      const request = (await connect(t)).fork();
      const other = await request.findOneOrFail(Account, 8);
      other.balance += 10;

      await form(request, managerOf(t, store).locks);
      assert.equal(await balanceOf(8), 0);

      other.balance += 100;
      await request.flush();
      assert.deepEqual([await balanceOf(7), await balanceOf(8)], [1, 110]);
    });
  }

  test("both forms together keep every deposit", limit, async (t) => {
    const em = await connect(t);
    const { locks } = managerOf(t, store);
    const forms = Object.values(FORMS);
    const requests = await Promise.all(Array.from({ length: DEPOSITS }, () => requestOn(em)));

    await Promise.all(requests.map((request, index) => forms[index % forms.length](request, locks)));
    assert.equal(await balanceOf(7), DEPOSITS);
  });
}

function testRefusals(connect) {
  test("a transaction that has the request's entities is refused", limit, async (t) => {
    const request = await requestOn(await connect(t));
    await request.transactional((em) => assert.rejects(lockTransaction(em, "account:7"), NOT_EMPTY));

    const functions = {
      runTransaction: (work) => request.transactional(work),
      runQuery: (em, text, values) => em.execute(text.replaceAll(/\$\d/g, "?"), values),
    };
    await assert.rejects(managerOf(t, store).locks.fenced("own functions", functions, never), NOT_EMPTY);
  });

  test("a pending change is refused before the wait, and is kept", limit, async (t) => {
    const em = await connect(t);
    await holding(t, "account:7");

    await em.fork().transactional(async (fork) => {
      fork.create(Account, { balance: 5 });
      await assert.rejects(lockTransaction(fork, "account:7", { ifAvailable: true }), NOT_EMPTY);
    });
    assert.equal(await admin("SELECT sum(balance)::int FROM account"), 5);
  });

  test("a change under a shared lock does not let in the exclusive one", limit, async (t) => {
    const em = await connect(t);

    await em.fork().transactional(async (fork) => {
      await lockTransaction(fork, "account:7", { mode: "shared" });
      fork.create(Account, { balance: 5 });
      await assert.rejects(lockTransaction(fork, "account:7"), NOT_EMPTY);
    });
  });

  test("an entity that is loaded beside the lock's wait is refused", limit, async (t) => {
    const em = await connect(t);
    const holder = await holding(t, "account:7");

    await em.fork().transactional(async (fork) => {
      const reading = fork.findOneOrFail(Account, 7);
      const locking = assert.rejects(lockTransaction(fork, "account:7"), NOT_EMPTY);
      await Promise.all([locking, reading.then(() => holder.query("COMMIT"))]);
    });
  });

  test("MikroORM is refused if it caches every query", limit, async (t) => {
    const em = await connect(t, { resultCache: { global: 60_000 } });
    for (const form of Object.values(FORMS)) {
      await assert.rejects(form(em, managerOf(t, store).locks), { name: "TypeError", message: /resultCache\.global/ });
    }
  });
}

function testTransactions(connect) {
  test("fenced takes the global EntityManager, but not inside its transaction", limit, async (t) => {
    const em = await connect(t);
    const { locks } = managerOf(t, store);

    await locks.fenced("account:7", em, async () => {
      await addOne(em);
      await assert.rejects(locks.fenced("account:8", em, never), { name: "TypeError", message: /already open/ });
    });
    assert.equal(await balanceOf(7), 1);
  });

  test("transactions that share the global EntityManager do not queue behind each other", limit, async (t) => {
    const em = await connect(t);
    const locked = deferred();

    const first = em.transactional(async () => {
      await lockTransaction(em, "a");
      locked.resolve();
      await until(hasWaiter);
      await lockTransaction(em, "b", { ifAvailable: true });
    });
    await Promise.all([first, locked.promise.then(() => em.transactional(() => lockTransaction(em, "a")))]);
  });

  test("a flush that fails is the block's error, and no unknown commit", limit, async (t) => {
    const em = await connect(t);
    const { locks } = managerOf(t, store);
    const duplicate = locks.fenced("flush", em, (fork) => void fork.create(Account, { id: 7, balance: 1 }));
    await assert.rejects(duplicate, { name: "UniqueConstraintViolationException" });

    const invalid = locks.fenced("flush", em, (fork) => void fork.create(Account, { id: 9 }));
    await assert.rejects(invalid, { name: "ValidationError" });
  });

  test("a subscriber's error after the commit is passed on", limit, async (t) => {
    const own = new Error("the hook's own");
    const em = await connect(t, { subscribers: [{ afterTransactionCommit: () => Promise.reject(own) }] });
    await assert.rejects(managerOf(t, store).locks.fenced("subscriber", em, addOne), (error) => error === own);
    assert.equal(await balanceOf(7), 1);
  });
}
