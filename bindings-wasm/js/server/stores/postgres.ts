// The rows are described in adapters/dialects/src/postgres/page.rs.
import type { Dialects, PageChange } from "../../generated/types.js";
import { run as converse } from "../../stores/converse.js";
import { type Database, toCell } from "../../stores/postgres/database.js";
import type { Backend, Held } from "../backend.js";

/** `check` is the store's check of the server's settings. */
export function onPostgres(database: Database, check: (signal: AbortSignal) => Promise<void>): Backend {
  async function rows<Name extends "postgres_page" | "postgres_page_read" | "postgres_holds">(
    operation: Name,
    question: Dialects[Name]["question"],
    signal: AbortSignal,
  ): Promise<(string | undefined)[][]> {
    let result!: { rows: object[] };
    const keep = async (text: string, values: unknown[]) =>
      (result = await database.autocommit(text, values, { signal }, false));
    await database.run(operation, question, keep, converse);
    return result.rows.map((row) => Object.values(row).map(toText));
  }

  const send = async (name: string, change: PageChange, signal: AbortSignal) =>
    (await rows("postgres_page", { name, change }, signal))[0]?.[0];

  return {
    pooled: true,
    holds: (grant, signal) =>
      database.run("postgres_holds", grant, (...query) => database.autocommit(...query, { signal }, false), converse),
    async read(names, signal) {
      await check(signal);
      const locks = names.map((): Held | undefined => undefined);
      for (const row of await rows("postgres_page_read", names, signal)) {
        const [index, nonce, token, remaining, record, edition, value] = row;
        const name = names[Number(index)]!;
        locks[Number(index)] = {
          grant: nonce ? { name, nonce: BigInt(`0x${nonce}`), token: BigInt(token!) } : undefined,
          remaining: Number(remaining),
          record,
          published: edition ? { edition: Number(edition), value: value! } : undefined,
        };
      }
      return locks;
    },
    async readOwn(name, nonce, signal) {
      // The statement selects the token by the nonce alone.
      const [row] = await rows("postgres_holds", { name, nonce, token: 1n }, signal);
      return row && { grant: { name, nonce, token: BigInt(row[0]!) } };
    },
    record: (grant, record, signal) => send(grant.name, { kind: "record", ...grant, record }, signal),
    publish: async (grant, published, signal) =>
      (await send(grant.name, { kind: "publish", ...grant, ...published }, signal)) !== undefined,
    erase: (name, nonce, signal) => send(name, { kind: "erase", nonce }, signal),
    async takeOver(from, to, ttl, signal) {
      await check(signal);
      const token = await send(from.name, { kind: "takeOver", ...from, to, ttl: ttl * 1_000 }, signal);
      return token ? BigInt(token) : undefined;
    },
  };
}

function toText(value: unknown): string | undefined {
  const cell = toCell(value);
  return cell && new TextDecoder("utf-8", { ignoreBOM: true }).decode(cell);
}
