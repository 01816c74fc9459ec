// Which of a store's admitted callers may ask for a permit.

/**
 * The callers that want a slot, oldest first. After a refusal, one may ask for each slot that was freed here since, and
 * at least the first. Each further slot that is found without a wait lets one more ask, so their number doubles with
 * each round trip while other slots are free.
 */
export class Window<Caller> {
  /** Each with what ends its wait, if it waits. */
  readonly #callers = new Map<Caller, (() => void) | undefined>();
  /** The slots that were freed here since the last refusal, and have not been taken again. */
  #freed = 0;
  #extra = Infinity;

  /** Adds the caller if it is new, and returns whether it may ask. */
  tryEnter(caller: Caller): boolean {
    this.#callers.set(caller, undefined);
    return [...this.#callers.keys()].indexOf(caller) < this.#size;
  }

  wait(caller: Caller, admit: () => void): void {
    this.#callers.set(caller, admit);
  }

  /** Records whether the caller got a slot at once. Returns whether it has one, or is the one to wait at the store. */
  asked(caller: Caller, granted: boolean): boolean {
    if (!granted) this.#freed = this.#extra = 0;
    else if (this.#freed === 0) this.#extra++;
    return granted || this.#callers.keys().next().value === caller;
  }

  /** Records the end of a permit. */
  free(): void {
    this.#freed++;
    this.#admit();
  }

  leave(caller: Caller, granted: boolean): void {
    if (granted && this.#freed > 0) this.#freed--;
    this.#callers.delete(caller);
    if (this.#callers.size === 0) this.#extra = Infinity;
    this.#admit();
  }

  get #size(): number {
    return Math.max(this.#freed, 1) + this.#extra;
  }

  #admit(): void {
    for (const admit of [...this.#callers.values()].slice(0, this.#size)) admit?.();
  }
}
