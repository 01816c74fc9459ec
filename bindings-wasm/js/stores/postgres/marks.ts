// A release notifies only if a waiter has marked its lock, on the session that listens. The dialect's `marks` has the rules.
import type { Marks as State } from "../../generated/types.js";
import { wasm } from "../../wasm/module.js";
import type { Call } from "../../base/store.js";
import { run } from "../converse.js";

type Query = (text: string) => PromiseLike<{ rows: object[] }>;

/** The waiters, by their lock's bucket. */
type Wanted = Map<number, Set<Pick<Call, "hint">>>;

/** The marks that waiters need. They move to each new session. @internal */
export class Marks {
  readonly #wanted: Wanted = new Map();
  #session: Session | undefined;

  /** Keeps a mark until the call's signal aborts. Resolves once the session, if there is one, has tried to take it. */
  add({ lock, hint, signal }: Call): Promise<void> | undefined {
    if (signal.aborted) return undefined;
    const bucket = wasm().mark_bucket(lock);
    const waiter = { hint };
    const waiters = this.#wanted.get(bucket) ?? new Set();
    this.#wanted.set(bucket, waiters.add(waiter));

    signal.addEventListener("abort", () => {
      waiters.delete(waiter);
      if (waiters.size > 0) return;
      this.#wanted.delete(bucket);
      void this.#session?.update();
    });
    return this.#session?.update();
  }

  /** Takes the marks on a new session that listens. `ended` aborts when that session is closed. */
  async use(query: Query, ended?: AbortSignal): Promise<void> {
    ended?.throwIfAborted();
    this.#session = new Session(query, this.#wanted, ended);
    await this.#session.update();
  }
}

/** Sends one change at a time. */
class Session {
  readonly #query: Query;
  readonly #wanted: Wanted;
  readonly #ended: AbortSignal | undefined;
  #state: State | undefined;
  #current: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  #retry: ReturnType<typeof setTimeout> | undefined;

  constructor(query: Query, wanted: Wanted, ended: AbortSignal | undefined) {
    this.#query = query;
    this.#wanted = wanted;
    this.#ended = ended;
  }

  /** Resolves after a change that has begun since this call. It never rejects: without a mark, a waiter polls. */
  update(): Promise<void> {
    if (this.#current) {
      return (this.#next ??= this.#current.then(() => {
        this.#next = undefined;
        return this.update();
      }));
    }
    const finished = () => {
      this.#current = undefined;
    };
    return (this.#current = this.#change().then(finished, finished));
  }

  async #change(): Promise<void> {
    clearTimeout(this.#retry);
    if (this.#ended?.aborted) return;

    let hasFailed = false;
    const send = async (text: string) => {
      try {
        const { rows } = await this.#query(text);
        return `${Object.values(rows[0]!)[0]}`;
      } catch {
        hasFailed = true;
        return "";
      }
    };
    const question = { marks: this.#state, wanted: [...this.#wanted.keys()] };
    const { marks, late, retryAfter } = await run("change_marks", question, send);
    this.#state = marks;

    const woken = late.flatMap((bucket) => [...(this.#wanted.get(bucket) ?? [])]);
    for (const { hint } of woken) hint();

    // A client that the application has closed would be retried forever.
    if (retryAfter === undefined || (hasFailed && this.#wanted.size === 0)) return;
    this.#retry = setTimeout(() => this.update(), retryAfter / 1_000);
    this.#retry.unref?.();
  }
}
