// Cloudflare D1. The table is that of Tenure's SQLite store.
import { instanceTag } from "../../base/instance-tag.js";
import { staleToken } from "../../wasm/fence.js";
import type { Closable } from "../../base/lifetime.js";
import type { Store } from "../../base/store.js";
import { wasm } from "../../wasm/module.js";
import type { Token } from "../../base/vocabulary.js";
import { checkResource } from "../resource.js";
import { recordStore } from "./store.js";

/** The binding of a D1 database, such as `env.DB`. */
export interface D1Binding<Statement extends D1Statement = D1Statement, Result = unknown> {
  prepare(query: string): Statement;
  batch(statements: Statement[]): Promise<Result[]>;
}

/** A prepared statement of D1. */
export interface D1Statement {
  bind(...values: unknown[]): this;
  first(): Promise<unknown>;
}

/** Fails if the fence `?1` is above the token `?2`, which rolls a batch back. SQLite has no function to raise an error. */
const ABORT_IF_STALE = "SELECT json(id || ' is stale') FROM tenure_records WHERE id = ?1 AND token > ?2";

let statements: Record<"schema" | "read" | "create" | "replace" | "admit", string> | undefined;

function sql(): NonNullable<typeof statements> {
  if (statements) return statements;
  const [schema, read, create, replace, admit] = wasm().sqlite_statements();
  return (statements = { schema, read, create, replace, admit });
}

/** Returns a store in a D1 database. It creates the table `tenure_records` when it first needs it. */
export function d1(database: D1Binding): Store & Closable {
  checkBinding(database);
  return recordStore({
    service: "D1",
    async read({ id }) {
      const row = await first(database, sql().read, id);
      return row && { version: `${row["version"]}`, document: `${row["document"]}`, elapsed: Number(row["elapsed"]) };
    },
    async write({ id, document, version }) {
      const row = await (version === undefined
        ? first(database, sql().create, id, document, null)
        : first(database, sql().replace, id, document, null, version));
      return row && `${row["version"]}`;
    },
  });
}

/** Fences writes to data in a D1 database. It need not be the database of the lock. */
export class D1Fence<Statement extends D1Statement = D1Statement, Result = unknown> {
  readonly #database: D1Binding<Statement, Result>;
  readonly #id: string;

  constructor(database: D1Binding<Statement, Result>, resource: string) {
    checkBinding(database);
    checkResource(resource);
    this.#database = database;
    this.#id = wasm().record_fence_id(resource);
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "D1Fence");
  }

  /** Raises the fence to a new holder's token. Call it before the first read. Throws `StaleTokenError`. */
  async install(token: Token): Promise<void> {
    const [highest] = Object.values((await first(this.#database, sql().admit, this.#id, toText(token)))!);
    if (BigInt(`${highest}`) > token) throw staleToken(token, BigInt(`${highest}`));
  }

  /** Runs `statements` in one transaction with the check of `token`, and returns their results. Throws `StaleTokenError`. */
  async batch(token: Token, statements: Statement[]): Promise<Result[]> {
    const database = this.#database;
    const checks = [sql().admit, ABORT_IF_STALE].map((text) => database.prepare(text).bind(this.#id, toText(token)));
    const all = [database.prepare(sql().schema), ...checks, ...statements];
    try {
      return (await database.batch(all)).slice(all.length - statements.length);
    } catch (error) {
      // The caller's own statements can fail with the same error.
      if (/malformed JSON/.test(`${error}`)) await this.install(token);
      throw error;
    }
  }
}

/** D1 takes no `bigint`. */
function toText(token: Token): string {
  if (typeof token !== "bigint") throw new TypeError("a token must be a bigint");
  if (token < 1n || token >= 2n ** 63n) throw new RangeError("a token must be from 1 to 2^63 - 1");
  return `${token}`;
}

function checkBinding(database: D1Binding): void {
  if (typeof database?.prepare !== "function") throw new TypeError("expected the binding of a D1 database, as env.DB");
}

/** Returns the first row of a statement, and creates the table if it is missing. */
async function first(
  database: D1Binding,
  text: string,
  ...values: unknown[]
): Promise<Record<string, unknown> | undefined> {
  const send = () =>
    database
      .prepare(text)
      .bind(...values)
      .first();
  const row = await send().catch(async (error: unknown) => {
    if (!/no such table/.test(`${error}`)) throw error;
    await database.prepare(sql().schema).first();
    return send();
  });
  return (row ?? undefined) as Record<string, unknown> | undefined;
}
