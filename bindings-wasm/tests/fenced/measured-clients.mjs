// The clients on which a fenced transaction's rate and round trips are measured, each with one connection.
import postgresJs from "postgres";

import { CLIENTS } from "./clients.mjs";

/** Unlike in the tests, postgres.js prepares its statements, which is its default. */
export const MEASURED_CLIENTS = {
  pg: (address) => CLIENTS.pg(address, 1),
  "postgres.js": (address) => {
    const db = postgresJs(address, { max: 1 });
    return { db, sql: (tx, text) => tx.unsafe(text), inTransaction: (work) => db.begin(work), close: () => db.end() };
  },
  Drizzle: (address) => CLIENTS.Drizzle(address, 1),
  Knex: (address) => CLIENTS.Knex(address, 1),
  Kysely: (address) => CLIENTS.Kysely(address, 1),
};
