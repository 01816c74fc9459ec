// The client library postgres.js, version 3.4 or later, in the form of `pg`.
import { whenAborted } from "../../base/abort.js";
import { wasm } from "../../wasm/module.js";
import { permanent } from "../failures.js";
import type { Subscribe } from "../waiters.js";
import { BACKEND, PoolerCheck, type Probe } from "./poolers.js";

/** The `sql` function of the package `postgres`. For a fence, it can also be that of `sql.begin`. */
export interface PostgresJs {
  unsafe(text: string, values?: any[]): PromiseLike<unknown>;
}

interface Sql {
  unsafe(text: string, values?: unknown[]): { raw(): PromiseLike<Result> } & PromiseLike<unknown>;
  options?: { pass?: unknown; host?: string[]; port?: number[]; transform?: { row?: { from?: unknown } } };
  /** Only the pool has it. */
  listen?(channel: string, notified: (payload: string) => void): Promise<{ unlisten(): Promise<unknown> }>;
  /** Only a transaction has it. */
  savepoint?: unknown;
}

/** Each cell is the server's text. */
interface Result extends Array<(Uint8Array | null)[]> {
  columns?: { type: number }[];
  state: { pid: number };
}

const [BOOL, BYTEA] = [16, 17];

/** @internal */
export function isPostgresJs(client: unknown): client is PostgresJs {
  return typeof client === "function" && typeof (client as Partial<Sql>).unsafe === "function";
}

/** Returns `sql` with the members that `Database` uses. @internal */
export function asPg(client: PostgresJs) {
  const sql = client as Sql;
  return {
    // Raw rows do not pass through the application's `types`, nor its `transform` of columns and values.
    async query(text: string, values: unknown[] = []) {
      if (sql.options?.transform?.row?.from) {
        throw permanent("other", "the PostgreSQL client has `transform.row`: give Tenure a client without that option");
      }
      const result = await sql.unsafe(text, values).raw();
      return { rows: result.map((row) => row.map((cell, at) => cell && parse(cell, result.columns![at]!.type))) };
    },
    exec: async (text: string) => sql.unsafe(text),
    password: sql.options?.pass,
    host: sql.options?.host?.[0],
    port: sql.options?.port?.[0],
    ...(sql.listen && { totalCount: 0 }),
    ...(sql.savepoint !== undefined && { getTransactionStatus: () => "T" }),
  };
}

/** Returns `undefined` unless `client` is the pool, whose own connection for `listen` it then uses. @internal */
export function postgresJsSubscriber(client: PostgresJs): Subscribe | undefined {
  const sql = client as Sql;
  if (!sql.listen) return undefined;
  const poolers = new PoolerCheck();
  const probe: Probe = {
    query: (text) => sql.unsafe(text),
    listen: async (channel, heard) => (await sql.listen!(channel, heard)).unlisten,
    queryBeside: (text) => sql.unsafe(text),
  };
  return async ({ message, signal }) => {
    const backend = await sql.unsafe(BACKEND).raw();
    const row = backend[0]!.map((cell) => cell && parse(cell, 0));
    await poolers.refuse(row, backend.state.pid, { remotePort: sql.options?.port?.[0] }, probe);
    signal.throwIfAborted();
    const { unlisten } = await sql.listen!(wasm().postgres_channel(), message);
    whenAborted(signal, () => unlisten().catch(() => {}));
  };
}

function parse(cell: Uint8Array, type: number): string | boolean | Uint8Array {
  const text = new TextDecoder().decode(cell);
  if (type === BOOL) return text === "t";
  if (type !== BYTEA) return text;
  // The server's `bytea_output` is `hex` or `escape`.
  if (text.startsWith("\\x")) return Uint8Array.from(text.slice(2).match(/../g) ?? [], (hex) => parseInt(hex, 16));
  return Uint8Array.from(text.match(/\\\d{3}|\\\\|./gs) ?? [], (one) =>
    one.length === 4 ? parseInt(one.slice(1), 8) : one.charCodeAt(0),
  );
}
