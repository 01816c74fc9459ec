// What a type checker must infer for the block of `fenced`. It never runs.
import type { NodePgDatabase } from "drizzle-orm/node-postgres";
import { integer, pgTable } from "drizzle-orm/pg-core";
import type { Knex } from "knex";
import type { Kysely, Transaction } from "kysely";
import type pg from "pg";
import type { Sql, TransactionSql } from "postgres";
import type { HeldLease, MultiLease } from "tenure";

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
