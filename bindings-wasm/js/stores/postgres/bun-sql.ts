// Bun's own `SQL` looks like postgres.js, but reports errors, booleans and transactions in other ways.

const REFUSAL =
  "Bun's SQL is not supported, because it reports errors and transactions differently from postgres.js: use a Pool " +
  "of the package pg, or with Drizzle, a database from drizzle-orm/node-postgres";

/** Throws a `TypeError` for that client and its transactions, also below Drizzle. @internal */
export function refuseBunSql(client: any): void {
  if (isBunSql(client) || isBunSql(client?.session?.client)) throw new TypeError(REFUSAL);
}

function isBunSql(client: any): boolean {
  return typeof client === "function" && Boolean(client.unsafe && client.beginDistributed);
}
