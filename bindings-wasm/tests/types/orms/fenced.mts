// What a type checker must infer for the block of `fenced`. It never runs.
import type { EntityManager } from "@mikro-orm/postgresql";
import type { NodePgDatabase } from "drizzle-orm/node-postgres";
import { integer, pgTable } from "drizzle-orm/pg-core";
import type { Knex } from "knex";
import type { Kysely, Transaction } from "kysely";
import type pg from "pg";
import type { Sql, TransactionSql } from "postgres";
import {
  type FencedLockOptions,
  type HeldLease,
  type LeaseLostError,
  type LockManager,
  type MultiLease,
  type Permit,
  fenced,
} from "tenure";
import type { Ticket } from "tenure/ticket";
import { lockTransaction } from "tenure/transaction";

interface Tables {
  accounts: { balance: number };
}

/** Compiles only if the two types are the same, so that `any` does not pass. */
declare function is<Expected>(): <Actual>(
  value: Actual,
  ...mismatch: (<T>() => T extends Actual ? 1 : 2) extends <T>() => T extends Expected ? 1 : 2 ? [] : [never]
) => void;

export async function onDrivers(lease: HeldLease, pool: pg.Pool, client: pg.Client, sql: Sql): Promise<void> {
  await lease.fenced(pool, (transaction) => is<pg.PoolClient>()(transaction));
  await lease.fenced(client, { idleTimeout: 5_000 }, (transaction) => is<pg.Client>()(transaction));
  await lease.fenced(sql, (transaction) => is<TransactionSql>()(transaction));
  is<string>()(await lease.fenced(pool, async () => String(1)));

  // @ts-expect-error: the client's options belong in `transaction`.
  await lease.fenced(pool, { isolationLevel: "serializable" }, () => {});
}

export async function onOrms(
  leases: MultiLease,
  db: NodePgDatabase,
  knex: Knex,
  kysely: Kysely<Tables>,
): Promise<void> {
  const accounts = pgTable("accounts", { balance: integer().notNull() });
  is<{ balance: number }[]>()(await leases.fenced(db, (transaction) => transaction.select().from(accounts)));

  await leases.fenced(knex, (transaction) => is<Knex.Transaction>()(transaction));
  await leases.fenced(kysely, (transaction) => is<Transaction<Tables>>()(transaction));
}

export async function onMikroOrm(lease: HeldLease, em: EntityManager): Promise<void> {
  await lease.fenced(em, (fork) => is<EntityManager>()(fork));
  await em.fork().transactional((fork) => lockTransaction(fork, "account:7"));
}

export async function withLocks(locks: LockManager, pool: pg.Pool, options: FencedLockOptions): Promise<void> {
  await locks.fenced("a", pool, (transaction) => is<pg.PoolClient>()(transaction));
  is<bigint>()(await locks.fenced("a", pool, async (_, lease) => lease.token));

  await locks.fenced("a", pool, (_, lease) => is<HeldLease>()(lease));
  await locks.fenced("a", pool, { ifAvailable: true, atMost: 9, timeout: 1 }, (_, lease) => is<HeldLease>()(lease));
  await locks.fenced("a", pool, { onError: (error) => is<Error>()(error) }, (_, lease) => is<HeldLease>()(lease));
  await locks.fenced("a", pool, { limit: 2 }, (_, lease) => is<Permit>()(lease));
  await locks.fenced("a", pool, options, (_, lease) => is<HeldLease | Permit>()(lease));
  await locks.fenced(["a", { name: "b", limit: 2 }], pool, (_, lease) => is<MultiLease>()(lease));
  await locks.fenced(new Set(["a"]), pool, { ttl: 10_000 }, (_, lease) => is<MultiLease>()(lease));

  // @ts-expect-error: a period's record could fail after the commit.
  await locks.fenced("a", pool, { ttl: 10_000, oncePer: 1_000 }, () => {});
  // @ts-expect-error: a reader has no token for writes.
  await locks.fenced("a", pool, { mode: "shared" }, () => {});
  // @ts-expect-error: a limit belongs to one name.
  await locks.fenced(["a"], pool, { limit: 2 }, () => {});
}

export async function withToken({ name, token }: Ticket, knex: Knex, lost: LeaseLostError): Promise<void> {
  await fenced(name, token, knex, (transaction) => is<Knex.Transaction>()(transaction));
  is<number>()(await fenced(name, token, knex, { timeout: 1_000 }, async () => lost.committed));
  is<boolean>()(lost.commitUnknown);

  // @ts-expect-error: a token is a bigint.
  await fenced(name, 1, knex, () => {});
}

export async function locksOfTransactions(client: pg.PoolClient, sql: TransactionSql, knex: Knex.Transaction) {
  await lockTransaction(client, "account:7", { timeout: 1_000 });
  await lockTransaction(sql, 7n, { ifAvailable: true });
  await lockTransaction(knex, [1, 2], { signal: AbortSignal.timeout(1_000) });
  await lockTransaction((text) => client.query(text), 7);

  // @ts-expect-error: a pair has two numbers.
  await lockTransaction(client, [1, 2, 3]);
}
