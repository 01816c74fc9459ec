// Lets the stores of one REST API share a check that has passed. A Worker creates a store in each request, and would
// otherwise send four queries before every lock. Only data is shared: a check in flight ends with its HTTP request.
import { clock } from "../../runtime/clock.js";
import type { Instant } from "../../base/vocabulary.js";
import type { HttpOptions } from "../post.js";
import type { Findings } from "../self-check.js";

/** How long findings are shared, from the start of their check, in µs. */
const SHARED_FOR = 60_000_000;

/** How many checks are kept for one `fetch`. */
const CAPACITY = 64;

export interface RedisFindings extends Findings {
  /** A cluster has other keys, so a store that missed this would use another token counter. */
  cluster: boolean;
  /** Whether all keys are known to be on one server, which batches need. */
  isSingleServer: boolean;
  /** Why no lease may start on the server, although other requests may be sent. */
  refusalOfAcquires?: string | undefined;
  /** Whether a restart loses no grant. */
  keepsEveryWrite: boolean;
  /** Whether every query got an answer. A passing failure could otherwise hide a cluster or an unsafe setting. */
  isComplete: boolean;
}

interface Entry {
  readonly findings: RedisFindings;
  expires: Instant;
}

/** The keys of a table contain credentials, so they stay in this module. */
const tablesByFetch = new WeakMap<object, Map<string, Entry>>();

/** One store's access to the checks of all stores with the same address, headers, `fetch` and other `settings`. */
export class SharedCheck {
  readonly #options: HttpOptions;
  readonly #settings: unknown[];
  #isFirstCheck = true;
  /** The entry that this store has used or added. */
  #entry: Entry | undefined;

  constructor(options: HttpOptions, settings: unknown[]) {
    this.#options = { ...options };
    this.#settings = settings;
  }

  /** Returns shared findings, or else those of `read`. A store whose check has failed always reads again. */
  async run(read: () => Promise<RedisFindings>): Promise<RedisFindings> {
    const fetch = Object(this.#options.fetch ?? globalThis.fetch);
    const key = JSON.stringify([this.#settings, Object.entries({ ...this.#options.headers }).map(String)]);
    const table = tablesByFetch.get(fetch) ?? new Map<string, Entry>();
    tablesByFetch.set(fetch, table);

    const now = clock.now();
    this.#entry = this.#isFirstCheck ? table.get(key) : undefined;
    this.#isFirstCheck = false;
    if (this.#entry && now < this.#entry.expires) return this.#entry.findings;

    const findings = await read();
    const earlier = table.get(key);
    if (earlier) earlier.expires = 0;
    if (!findings.isComplete) return findings;

    const passed = () => {
      table.delete(key);
      table.set(key, (this.#entry = { findings, expires: now + SHARED_FOR }));
      if (table.size > CAPACITY) table.delete(table.keys().next().value!);
    };
    return { ...findings, passed };
  }

  /** Makes the next store check for itself. Call it when a request fails, because the server may have changed. */
  expire(): void {
    if (this.#entry) this.#entry.expires = 0;
  }
}
