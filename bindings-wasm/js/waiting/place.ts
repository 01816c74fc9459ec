// Keeps one store's attempts for a semaphore out of each other's way: which of them may ask, and for which slot.
import { whenAborted } from "../base/abort.js";
import type { HeldLease } from "../lease/held-lease.js";
import { Window } from "./window.js";

/** What those attempts share. */
export class LocalSlots {
  readonly asking = new Window<Place>();
  /** For each slot, how many hold it or are asking for it. */
  readonly users: number[] = [];
  /** The slot that was freed last. */
  freed: number | undefined;
}

/** One attempt's search for a slot, and then its use of that slot. */
export class Place {
  /** Whether it has waited behind others of this store. */
  hasWaited: boolean;
  readonly #slots: LocalSlots;
  readonly #signal: AbortSignal | undefined;
  #slot: number | undefined;

  constructor(slots: LocalSlots, hasWaited: boolean, signal: AbortSignal | undefined) {
    this.#slots = slots;
    this.hasWaited = hasWaited;
    this.#signal = signal;
  }

  /** Calls `search`, and counts the slot as used until its lease is lost or its release has ended. */
  async run<Found extends { lease: HeldLease; number: number }>(
    search: () => Promise<Found | null>,
  ): Promise<Found | null> {
    let found: Found | null = null;
    try {
      found = await search();
      return found;
    } finally {
      this.#slots.asking.leave(this, found !== null);
      this.#use(found?.number);
      if (found) void found.lease.ended.then(() => this.#free());
    }
  }

  /** Calls `ask` in this attempt's turns, until it finds a slot, or is the one that must wait at the store. */
  async arrive<Found>(ask: () => Promise<Found | null>): Promise<Found | null> {
    const { asking } = this.#slots;
    if (!asking.tryEnter(this)) await this.#waitForTurn();

    const found = await ask();
    // A cancelled attempt was not refused, so it must not narrow the window.
    if (!found) this.#signal?.throwIfAborted();
    return asking.asked(this, found !== null) ? found : this.arrive(ask);
  }

  /** Returns the slot to ask for first: if possible, one that no other attempt here has or is asking for. */
  chooseSlot(limit: number): number {
    const { users, freed = Math.floor(Math.random() * limit) } = this.#slots;
    let offset = 0;
    while (offset < limit && users[(freed + offset) % limit]) offset++;

    const slot = (freed + offset) % limit;
    this.#use(slot);
    return slot;
  }

  #use(slot: number | undefined): void {
    const { users } = this.#slots;
    if (this.#slot !== undefined) users[this.#slot]!--;
    if (slot !== undefined) users[slot] = (users[slot] ?? 0) + 1;
    this.#slot = slot;
  }

  async #waitForTurn(): Promise<void> {
    this.hasWaited = true;
    let unlisten!: () => void;
    await new Promise<void>((resolve) => {
      this.#slots.asking.wait(this, resolve);
      unlisten = whenAborted(this.#signal, resolve);
    });

    unlisten();
    this.#signal?.throwIfAborted();
  }

  #free(): void {
    this.#slots.freed = this.#slot;
    this.#slots.asking.free();
    this.#use(undefined);
  }
}
