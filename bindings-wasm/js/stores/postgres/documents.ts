// The fenced reads and writes of a document that pages edit. Each is one statement, so a paused server blocks nobody.
import { instanceTag } from "../../base/instance-tag.js";
import { OutOfOrderError, staleToken } from "../../wasm/fence.js";
import type { Token } from "../../base/vocabulary.js";
import { type PostgresClient, databaseOf, hasQuery } from "./database.js";
import { type PostgresJs, asPg } from "./postgres-js.js";

type Id = string | number | bigint;

/** A column that was added without a default is `NULL` in old rows. */
const TOKEN = "coalesce(fence_token, 0)";
const NUMBER = "coalesce(fence_save, 0)";

/**
 * Documents in one column of your table, each with its own fence. The table needs a unique `id`, and the `bigint`
 * columns `fence_token` and `fence_save`. Use `text` for a string, and `jsonb` for other JSON data. Each method throws
 * `RangeError` if no row has that `id`.
 */
export class PostgresDocuments<Value = string> {
  readonly #client: PostgresClient;
  readonly #table: string;
  readonly #column: string;
  /** The column's name without quotes. */
  readonly #key: string;

  /** `table` may begin with a schema and a dot. The names are quoted, so their case matters. */
  constructor(client: PostgresClient | PostgresJs, table: string, column: string) {
    // This refuses anything that is no client.
    databaseOf(client);
    if (![table, column].every((name) => typeof name === "string" && name !== "")) {
      throw new TypeError(
        'PostgresDocuments takes a client, a table and a column, such as (pool, "documents", "body")',
      );
    }

    this.#client = hasQuery(client) ? client : asPg(client);
    this.#table = table.split(".").map(quote).join(".");
    this.#column = quote(column);
    this.#key = column;
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "PostgresDocuments");
  }

  /** Returns the document for a viewer, and changes nothing. */
  async read(id: Id): Promise<Value> {
    const row = await this.#first(`SELECT to_jsonb(${this.#column})::text FROM ${this.#table} WHERE id = $1`, [id]);
    if (!row) throw this.#missing();
    return JSON.parse(row[0] ?? "null");
  }

  /**
   * Raises the fence to a new holder's token and returns the document, which no earlier holder can change from then on.
   * Throws `StaleTokenError`.
   */
  async load(id: Id, token: Token): Promise<Value> {
    checkToken(token);

    const row = await this.#first(
      `UPDATE ${this.#table}
       SET fence_token = $2, fence_save = CASE WHEN fence_token = $2 THEN fence_save ELSE 0 END
       WHERE id = $1 AND ${TOKEN} <= $2
       RETURNING to_jsonb(${this.#column})::text`,
      [id, token],
    );
    if (!row) throw staleToken(token, (await this.#fence(id)).token);
    return JSON.parse(row[0] ?? "null");
  }

  /**
   * Stores `value` as the save with this `number` of the holder of `token`. Throws `StaleTokenError` if a newer holder
   * has loaded the document, and `OutOfOrderError` if this save or a later one of the same holder is stored.
   */
  async save(id: Id, token: Token, number: number, value: Value): Promise<void> {
    checkToken(token);
    if (!Number.isSafeInteger(number) || number < 1)
      throw new TypeError("a save's number must be a whole number from 1");
    if (value === undefined) throw new TypeError("a save needs a value");

    // The server converts the JSON to the column's type, which clients would each do in their own way.
    const row = await this.#first(
      `UPDATE ${this.#table}
       SET fence_token = $2, fence_save = $3,
           ${this.#column} = (jsonb_populate_record(${this.#table}.*, $4::text::jsonb)).${this.#column}
       WHERE id = $1 AND (${TOKEN}, ${NUMBER}) < ($2, $3)
       RETURNING true::text`,
      [id, token, number, JSON.stringify({ [this.#key]: value })],
    );
    if (row) return;

    const fence = await this.#fence(id);
    throw fence.token > token ? staleToken(token, fence.token) : new OutOfOrderError(BigInt(number), fence.number);
  }

  /** Reads what has rejected a statement. */
  async #fence(id: Id): Promise<{ token: Token; number: bigint }> {
    const columns = `${TOKEN}::text AS token, ${NUMBER}::text AS number`;
    const row = await this.#first(`SELECT ${columns} FROM ${this.#table} WHERE id = $1`, [id]);
    if (!row) throw this.#missing();
    return { token: BigInt(row[0]!), number: BigInt(row[1]!) };
  }

  async #first(text: string, values: Id[]): Promise<(string | null)[] | undefined> {
    const { rows } = await this.#client.query(text, values.map(String));
    return rows[0] && Object.values(rows[0]);
  }

  #missing(): RangeError {
    return new RangeError(`the table ${this.#table} has no row with this id: insert the document first`);
  }
}

function quote(name: string): string {
  return `"${name.replaceAll('"', '""')}"`;
}

/** JSON has no `bigint`, so this also refuses a token that a page has sent. */
function checkToken(token: Token): void {
  if (typeof token !== "bigint") throw new TypeError("the token must be the result of the endpoint's verify()");
}
