// The rows of each statement are described at `AdminStatements`, in adapters/dialects/src/sql/admin.rs.
import { askDirectly } from "../stores/direct-request.js";
import { StoreError } from "../base/errors.js";
import type { AdminStatement, FoundGrant } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import { run as converse } from "../stores/converse.js";
import { type Database, toCell } from "../stores/postgres/database.js";
import type { Token } from "../base/vocabulary.js";
import type { Backend } from "./backend.js";
import { type LockStatus, lockStatus } from "./holder.js";

type Row = (Uint8Array | undefined)[];

/** A held lock. The grants of a shared one are read separately. */
interface Found {
  name: string;
  shared: boolean;
  grants: FoundGrant[];
}

const FIRST_KEY = "00".repeat(32);

export function postgresBackend(database: Database, caller: AbortSignal | undefined): Backend {
  const query = (text: string, values: unknown[]) =>
    askDirectly((signal) => database.autocommit(text, values, { signal }, true), caller);

  /** The dialect would report the caller's abort as a failure of the store. */
  const rethrow = (error: unknown) => Promise.reject(caller?.aborted ? caller.reason : error);

  const inspect = (name: string) => database.run("postgres_admin_inspect", name, query, converse).catch(rethrow);

  async function rows(statement: AdminStatement): Promise<Row[]> {
    let result!: { rows: object[] };
    const keep: typeof query = async (...sent) => (result = await query(...sent));
    await database.run("postgres_admin", statement, keep, converse).catch(rethrow);
    return result.rows.map((row) => Object.values(row).map(toCell));
  }

  /** Adds readers and holders' records to `locks`, which are in the order of their keys. */
  async function complete(locks: Map<string, Found>): Promise<LockStatus[]> {
    const keys = [...locks.keys()];
    const shared = keys.filter((key) => locks.get(key)!.shared);
    const range = (some: string[]) => ({ from: some[0]!, to: some.at(-1)! });
    for (const [key, stored, now] of shared.length > 0 ? await rows({ kind: "readers", ...range(shared) }) : []) {
      const lock = locks.get(hex(key));
      // A malformed list counts as a holder without a token.
      if (lock?.shared) lock.grants = wasm().admin_readers(text(stored), Number(text(now))) ?? [{}];
    }
    const records = keys.length > 0 ? await rows({ kind: "holders", ...range(keys) }).catch(optional) : [];
    for (const [key, token, record] of records) {
      const grant = locks.get(hex(key))?.grants.find((one) => `${one.token}` === text(token));
      if (grant) grant.record = record;
    }
    return Array.from(locks.values(), (lock) => lockStatus(lock.name, lock.shared, lock.grants));
  }

  async function status(name: string): Promise<LockStatus> {
    const sight = await inspect(name);
    if (!sight) return lockStatus(name, false, []);
    const lock = { name, shared: sight.shared, grants: sight.shared ? [] : [sight] };
    return (await complete(new Map([[keyOf(name), lock]])))[0]!;
  }

  /** Rows are in the order of their hashes, so the prefix does not shorten the scan. */
  async function* list(prefix: string): AsyncIterable<LockStatus> {
    for (let from: string | undefined = FIRST_KEY; from;) {
      const page = await rows({ kind: "locks", from });
      // The last row of a full page starts the next one.
      from = page.length >= wasm().postgres_admin_page() ? hex(page.pop()![0]) : undefined;
      const locks = new Map<string, Found>();
      for (const [key, name, token, remaining, hasReaders] of page) {
        if (!name || !text(name).startsWith(prefix)) continue;
        const shared = text(hasReaders) === "1";
        const grants = shared ? [] : [{ token: BigInt(text(token)), remaining: Number(text(remaining)) }];
        locks.set(hex(key), { name: text(name), shared, grants });
      }
      yield* (await complete(locks)).filter(({ held }) => held);
    }
  }

  return {
    status,
    list,
    async attempt(name) {
      const [row] = await rows({ kind: "attempt", key: keyOf(name) }).catch(withoutTable);
      return text(row?.[0]);
    },
    async breakLock(name, token) {
      // A token never changes its mode, so the inspection only selects the statement.
      const shared = Boolean((await inspect(name))?.shared);
      return (await rows({ kind: "break", key: keyOf(name), token, shared })).length > 0;
    },
    async record({ name, token, record }) {
      const key = keyOf(name);
      await rows({ kind: "recordHolder", key, token, record });
      // A record follows its grant. So if the records are read first, one without a grant is obsolete.
      const recorded = (await rows({ kind: "holders", from: key, to: key })).map((row) => BigInt(text(row[1])));
      if (recorded.length < 2) return;
      const held = (await status(name)).holders.map((holder) => holder.token);
      for (const [first, last] of endedRuns(recorded, held)) await rows({ kind: "deleteHolders", key, first, last });
    },
  };
}

/** Returns ranges that cover the `recorded` tokens, and none that is `held`. */
function endedRuns(recorded: Token[], held: (Token | undefined)[]): [Token, Token][] {
  const runs: [Token, Token][] = [];
  for (const token of recorded.filter((one) => !held.includes(one)).toSorted((a, b) => Number(a - b))) {
    const run = runs.at(-1);
    if (run && !held.some((one) => one !== undefined && one > run[1] && one < token)) run[1] = token;
    else runs.push([token, token]);
  }
  return runs;
}

/** The table of records may be missing, or closed to this user. */
function optional(error: unknown): Row[] {
  if (error instanceof StoreError && (error.kind === "not_initialised" || error.kind === "permission")) return [];
  throw error;
}

function withoutTable(error: unknown): Row[] {
  if (error instanceof StoreError && error.kind === "not_initialised") return [];
  throw error;
}

const keyOf = (name: string): string => wasm().postgres_payload(name);
const text = (cell: Row[number]) => new TextDecoder("utf-8", { ignoreBOM: true }).decode(cell);
const hex = (cell: Row[number]) => Array.from(cell ?? [], (byte) => byte.toString(16).padStart(2, "0")).join("");
