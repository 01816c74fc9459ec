// Runs a fence's statement, which waits while another transaction has the fence's row.
import type { Micros } from "../../base/vocabulary.js";
import type { Database } from "./database.js";
import { LOCKED } from "./server-errors.js";

type Query = Database["query"];

/** How long one statement waits. */
const SLICE: Micros = 100_000;

/** The pause between two statements, in ms. */
const PAUSE = 200;

/** The shortest of the session's timeouts that would end one long wait, in ms. */
const SESSION_LIMIT = `SELECT min(nullif(setting::integer, 0)) FROM pg_settings
  WHERE name IN ('lock_timeout', 'statement_timeout') AND random() >= 0`;

/**
 * On a client whose renewals would wait behind that statement, it waits in short slices, and they pass in between. The
 * session's timeouts then limit the sum.
 * @internal
 */
export async function waitingForRow<T>(
  database: Database,
  send: (query: Query, timeout?: Micros) => Promise<T>,
): Promise<T> {
  if (!database.carriesRenewals || database.inTransaction()) return send(database.query);

  // Only the client's own timeouts apply, as to a statement that is sent directly.
  const untimed = { signal: new AbortController().signal };
  const query: Query = (text, values) => database.withoutProbe(text, values, untimed);
  const started = performance.now();
  let limit: number | undefined;
  for (;;) {
    try {
      return await send(query, SLICE);
    } catch (error) {
      if ((error as { code?: string }).code !== LOCKED) throw error;
      limit ??= await sessionLimitOf(query);
      if (performance.now() - started > limit) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE));
  }
}

async function sessionLimitOf(query: Query): Promise<number> {
  const { rows } = await query(SESSION_LIMIT, []);
  return Number(Object.values(rows[0])[0]) || Infinity;
}
