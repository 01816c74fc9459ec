// The lock that a waiting writer holds to keep new readers out.
import { derivedName } from "../wasm/access.js";
import { type Answered, answeredAtOnce } from "../base/answered.js";
import { askDirectly } from "../stores/direct-request.js";
import { StoreError, isPermanent } from "../base/errors.js";
import type { Turnstile } from "../generated/types.js";
import type { HeldLease } from "../lease/held-lease.js";
import type { TurnstileHolder } from "../lease/role.js";
import type { Store } from "../base/store.js";
import type { Token } from "../base/vocabulary.js";

type Take = (name: string, signal: AbortSignal) => Promise<HeldLease | null>;

/**
 * Holds the turnstile until a writer's attempt ends, which may pass to other writers. It affects only the order, so it
 * reports no failure: it tries again at the next refusal.
 */
export class WaitingWriter implements TurnstileHolder {
  readonly #store: Store;
  readonly #name: string;
  readonly #take: Take;
  #isNeeded: boolean;
  /** The last holder that was found to be no reader. */
  #otherWriter: Token | undefined;
  /** Set while it inspects the lock, waits for the turnstile or holds it. */
  #attempt: AbortController | undefined;
  #held: HeldLease | undefined;

  constructor(store: Store, name: string, when: Turnstile, take: Take) {
    this.#store = store;
    this.#name = name;
    this.#take = take;
    this.#isNeeded = when === "atFirstRefusal";
  }

  busy(holder: Token | undefined): void {
    if (this.#attempt) return;
    const ended = () => (this.#attempt = undefined);
    this.#attempt = new AbortController();
    void this.#keepReadersOut(holder, this.#attempt.signal).then(ended, ended);
  }

  waited(): Promise<unknown> | undefined {
    this.#attempt?.abort();
    return this.#held?.release();
  }

  async #keepReadersOut(holder: Token | undefined, signal: AbortSignal): Promise<void> {
    this.#isNeeded ||= await this.#readersHold(holder);
    while (this.#isNeeded && !signal.aborted) {
      const name = derivedName(this.#name, { kind: "turnstile" });
      const held = (this.#held = (await this.#take(name, signal))!);
      if (signal.aborted) await held.release();
      else await held.lost().catch(() => {});
    }
  }

  async #readersHold(holder: Token | undefined): Promise<boolean> {
    const turnstile = this.#store.sharing!.turnstile!;
    if (holder !== undefined && (turnstile.readersHaveNoHolder || holder === this.#otherWriter)) return false;
    if (await askDirectly((signal) => turnstile.hasReaders(this.#name, { signal }))) return true;
    this.#otherWriter = holder;
    return false;
  }
}

/** Returns the store for readers that finds a lock busy while a writer has its turnstile. */
export function behindTurnstile(store: Store): Store {
  const { readers } = store.sharing!;
  return {
    ...readers,
    ask(call) {
      if (call.request.kind !== "acquire") return readers.ask(call);
      const next = (isTaken: boolean) => (isTaken ? answeredAtOnce({ kind: "busy" } as const) : readers.ask(call));
      const asked: Answered<boolean> = store.isTaken!(derivedName(call.lock, { kind: "turnstile" }), call);
      if (asked.answeredAtOnce !== undefined) return next(asked.answeredAtOnce);
      return asked.then(next, (cause: unknown) => {
        // A store that refuses the turnstile's name refuses it to writers as well.
        if (isPermanent(cause)) return next(false);
        const { message, kind, code } = cause as StoreError;
        throw new StoreError({ kind: "notSent" }, message, { cause, kind, code });
      });
    },
  };
}
