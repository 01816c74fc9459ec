// Recognises the clients that look like supported ones, but cannot run a fenced transaction.
import { refuseBunSql } from "../stores/postgres/bun-sql.js";

/** Matches the name of a dialect, provider or adapter. An unknown one may be PostgreSQL under another name. @internal */
export const OTHER_DATABASE = /mysql|maria|sqlite|mssql|sqlserver|oracle/i;

const POSTGRES_ONLY = "fenced() works on PostgreSQL only, and this client is for another database";

const NEON_HTTP =
  "Neon's function neon() sends each query over HTTP, so it cannot keep a transaction open: pass Neon's Pool, or " +
  "with Drizzle, a database from drizzle-orm/neon-serverless";

/** Throws a `TypeError` that says what to pass instead. @internal */
export function refuseUnsupported(database: any): void {
  refuseBunSql(database);
  if (isNeonFunction(database) || isNeonFunction(database?.$client)) throw new TypeError(NEON_HTTP);
  if (isForOtherDatabase(database)) throw new TypeError(POSTGRES_ONLY);
}

/** The `sql` of postgres.js and a Knex instance are functions too. */
function isNeonFunction(database: any): boolean {
  return typeof database === "function" && Boolean(database.transaction) && !database.begin && !database.queryBuilder;
}

/** @internal */
export function isForOtherDatabase(database: any): boolean {
  const has = (method: string) => typeof database?.[method] === "function";

  // Prisma, Kysely and Knex name their database.
  if (has("$queryRawUnsafe")) return OTHER_DATABASE.test(database._activeProvider);
  if (has("selectFrom") && has("getExecutor"))
    return OTHER_DATABASE.test(database.getExecutor().adapter.constructor.name);
  if (has("queryBuilder")) return OTHER_DATABASE.test(database.client?.dialect);

  // Drizzle has `DISTINCT ON` only for PostgreSQL.
  if (has("selectDistinct")) return !has("selectDistinctOn");

  // A connection of mysql2 otherwise has the methods of a `pg` client.
  return has("beginTransaction");
}
