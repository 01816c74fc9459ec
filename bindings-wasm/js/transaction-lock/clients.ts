// Recognises the transaction of the user's database client, and runs statements in it.
import { clientBelow, isMikroOrm } from "../fenced/orm-caches.js";
import { OTHER_DATABASE, isForOtherDatabase } from "../fenced/unsupported.js";
import { wasm } from "../wasm/module.js";
import { refuseBunSql } from "../stores/postgres/bun-sql.js";
import { isPgPool } from "../stores/postgres/pool.js";
import { isPostgresJs } from "../stores/postgres/postgres-js.js";

/** @internal */
export interface Joined {
  /** Resolves to the rows, in the client's own form. */
  query(text: string): PromiseLike<unknown>;
  /** Whether a transaction is open after the last query, if the client tells. */
  isInTransaction?(): boolean | undefined;
}

/** The status of a `pg` client that is in no transaction. */
const IDLE = "I";

/** Returns the client below MikroORM, whose global `EntityManager` stands for each caller's transaction. @internal */
export function unwrap(transaction: any): object {
  return isMikroOrm(transaction) ? clientBelow(transaction) : transaction;
}

/** Throws a `TypeError` for a pool, another database and an unknown client. @internal */
export function join(transaction: any): Joined {
  const has = (method: string) => typeof transaction?.[method] === "function";

  refuseBunSql(transaction);
  if (isForOtherDatabase(transaction) || isMysqlPool(transaction)) {
    throw new TypeError(`${wasm().transaction_lock_other_database()} ${databaseNameOf(transaction)}`);
  }

  if (has("$queryRawUnsafe")) return unlessPool(has("$connect"), (text) => transaction.$queryRawUnsafe(text));
  if (isPostgresJs(transaction)) {
    const isOneConnection = has("savepoint") || has("release");
    return unlessPool(!isOneConnection, (text) => transaction.unsafe(text));
  }
  if (has("selectFrom") && has("executeQuery")) return unlessPool(!transaction.isTransaction, kysely(transaction));
  if (has("queryBuilder") && has("raw")) return unlessPool(!transaction.isTransaction, (text) => transaction.raw(text));
  if (has("selectDistinctOn") && has("execute")) {
    return unlessPool(!has("rollback"), (text) => transaction.execute(text));
  }

  if (has("query")) {
    const client = unlessPool(isPgPool(transaction), (text) => transaction.query(text));
    return { ...client, isInTransaction: () => isOpen(transaction.getTransactionStatus?.()) };
  }
  if (typeof transaction === "function") return { query: (text) => transaction(text) };

  throw new TypeError(
    "lockTransaction() takes a client of pg after BEGIN, a transaction of postgres.js, Prisma, Drizzle, Knex, " +
      "Kysely, MikroORM or TypeORM, or for any other client a function that runs a query in its transaction",
  );
}

/** A pool of mysql2 has a `query`, as a client of `pg` has. */
function isMysqlPool(client: any): boolean {
  return typeof client?.getConnection === "function" && typeof client.query === "function";
}

function unlessPool(isPool: boolean, query: Joined["query"]): Joined {
  if (isPool) throw new TypeError(wasm().transaction_lock_pool());
  return { query };
}

function isOpen(status: string | null | undefined): boolean | undefined {
  return status ? status !== IDLE : undefined;
}

function kysely(transaction: any): Joined["query"] {
  return (sql) => {
    const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
    return transaction.executeQuery({ sql, parameters: [], query, queryId: { queryId: "tenure" } });
  };
}

/** Looks where Prisma, Kysely, Knex and Drizzle name their database. Only mysql2 does not. */
function databaseNameOf(client: any): string {
  const names = [
    client._activeProvider,
    client.getExecutor?.().adapter.constructor.name,
    client.client?.dialect,
    client.dialect?.constructor.name,
  ];
  const name = OTHER_DATABASE.exec(names.filter((one) => typeof one === "string").join())?.[0];
  return name?.toLowerCase() ?? (client.beginTransaction || isMysqlPool(client) ? "mysql" : "this client's database");
}
