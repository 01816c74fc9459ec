// Records who holds a lease once it has been renewed, and describes a lock's holder to those who wait for it.
import { whenAborted } from "../base/abort.js";
import { clock } from "../runtime/clock.js";
import { DIRECT_TIMEOUT, askDirectly } from "./direct-request.js";
import { sanitised } from "../base/errors.js";
import { decodeRecord, encodeRecord, hostName } from "../base/holder-text.js";
import type { Grant, HolderRecord, Holders, RenewedLease, Store } from "../base/store.js";
import type { Instant, Micros } from "../base/vocabulary.js";
import { isNode } from "./builtin.js";

/** The requests for records on one kind of store. None of them may wait for anything at the server. @internal */
export interface HolderBackend {
  /** Whether a record expires, and so has to be written again. */
  readonly expires?: boolean;
  /** Stores the record of some grants, or else deletes theirs. */
  write(grants: readonly Grant[], record: string | undefined, signal: AbortSignal): Promise<unknown>;
  /** Returns the token and the record of each holder that has one. */
  read(name: string, signal: AbortSignal): Promise<string[][]>;
  writeAttempt: Holders["writeAttempt"];
}

/** How many leases a process records at a time. */
const MAX_RECORDS = 64;

/** How often a record that expires is written again; see adapters/dialects/src/redis/admin.rs. */
const REFRESH: Micros = 30_000_000;

let recordCount = 0;

/** What the records of one store share. */
interface Records {
  readonly backend: HolderBackend;
  /** Those that wait for their deletion. */
  readonly ended: Set<LeaseRecord>;
  /** Each write waits for the one before, so that a renewal never finds more than one ahead of it. */
  lastWrite: Promise<unknown>;
}

/** Returns `undefined` outside Node. A bundler may give a page a `process`, and Electron gives it a real one. @internal */
export function holdersIn(backend: HolderBackend, beside: Store["ask"]): Holders | undefined {
  if (!isNode() || !process.versions?.node || globalThis.document) return undefined;
  const records: Records = { backend, ended: new Set(), lastWrite: Promise.resolve() };
  return {
    beside,
    record: (lease) => (recordCount < MAX_RECORDS ? new LeaseRecord(records, lease) : undefined),
    describe: async (name) => describe(await askDirectly((signal) => backend.read(name, signal))),
    writeAttempt: backend.writeAttempt,
  };
}

class LeaseRecord implements HolderRecord {
  readonly #store: Records;
  readonly #lease: RenewedLease;
  readonly #text: string;
  /** A renewal writes it from then on. */
  #due: Instant = 0;
  #mayExist = false;
  #hasEnded = false;
  #isStopped = false;
  /** Of the latest request for this record. */
  #request: AbortController | undefined;

  constructor(store: Records, lease: RenewedLease) {
    const since = Math.round(Date.now() - (clock.now() - lease.grantedAt) / 1_000);
    this.#store = store;
    this.#lease = lease;
    this.#text = encodeRecord(hostName(), process.pid, undefined, since);

    recordCount++;
    lease.owner.add(this);
  }

  renewed(): void {
    if (clock.now() < this.#due) return;
    this.#due = Infinity;

    this.#store.lastWrite = this.#store.lastWrite.then(async () => {
      if (this.#hasEnded) return;
      this.#mayExist = true;
      const isWritten = await this.#write([this], this.#text);

      const now = clock.now();
      // The pauses between failures grow with the age of the lease.
      if (!isWritten) this.#due = now + Math.min((now - this.#lease.grantedAt) / 2, REFRESH);
      else if (this.#store.backend.expires) this.#due = now + REFRESH;
    });
  }

  /** Records that end together are deleted together, because the application may close its client next. */
  end(): void {
    this.#hasEnded = true;
    this.#store.ended.add(this);

    this.#store.lastWrite = this.#store.lastWrite.then(async () => {
      const records = [...this.#store.ended];
      this.#store.ended.clear();
      await this.#write(records.filter((record) => record.#mayExist));

      recordCount -= records.length;
      for (const record of records) record.#lease.owner.delete(record);
    });
  }

  /** `close` has waited long enough. A request to a silent server would keep its client from ending. */
  stop(): void {
    this.#isStopped = true;
    this.#request?.abort();
  }

  /** Never rejects. It spares a store that fails, whose timeouts would hold up all other records and the exit. */
  async #write(records: LeaseRecord[], text?: string): Promise<boolean> {
    const wanted = records.filter((record) => !record.#isStopped && !record.#lease.isFailing());
    if (wanted.length === 0) return false;

    const request = new AbortController();
    const timeout = AbortSignal.timeout(DIRECT_TIMEOUT);
    const unlink = whenAborted(timeout, () => request.abort(timeout.reason));
    for (const record of wanted) record.#request = request;

    try {
      const grants = wanted.flatMap((record) => record.#lease.grants);
      await this.#store.backend.write(grants, text, request.signal);
      return true;
    } catch {
      return false;
    } finally {
      unlink();
    }
  }
}

/** Describes one holder in the words of `tenure status`. */
function describe(holders: string[][]): string | undefined {
  const [token, record = ""] = holders[0] ?? [];
  const { host, pid, label, since } = decodeRecord(record);
  if (!since) return undefined;

  const who = pid === undefined ? "a ticket issued" : `pid ${pid}`;
  const labelled = label === undefined ? "" : `, label "${sanitised(label)}"`;
  return `${who} on ${sanitised(host!)}${labelled} (token ${token}) since ${since.toISOString()}`;
}
