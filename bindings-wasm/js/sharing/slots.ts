// Finds a free slot of a semaphore, as the core's plan says.
import { whenAborted } from "../base/abort.js";
import { derivedName } from "../wasm/access.js";
import type { Acquirer } from "../waiting/acquirer.js";
import { askDirectly } from "../stores/direct-request.js";
import type { Timing } from "../lease/driver.js";
import type { Arrival, SlotPlan } from "../generated/types.js";
import type { HeldLease } from "../lease/held-lease.js";
import type { LockOptions } from "../base/options.js";
import type { PartOptions } from "../lease/owner.js";
import type { Place } from "../waiting/place.js";
import type { Protocol } from "../wasm/protocol.js";
import type { Role } from "../lease/role.js";
import { pollInTurn } from "./slot-poller.js";

/** How long a newcomer waits at the slots after all have refused, in ms. */
export const BRIEF_WAIT = 100;

export interface Slot {
  number: number;
  lease: HeldLease;
}

/** Holds a semaphore's queue until the signal aborts, and takes it again after a loss, or others would overtake. */
export async function holdQueue(
  acquirer: Acquirer,
  queue: string,
  options: PartOptions & { signal: AbortSignal },
  timing: Timing | undefined,
  onHeld?: () => void,
): Promise<void> {
  const { signal } = options;
  if (signal.aborted) return;
  const turn = (await acquirer.plain(queue, options, undefined, { timing }))!;
  if (!signal.aborted) onHeld?.();
  let unlisten!: () => void;
  await Promise.race([new Promise<void>((resolve) => (unlisten = whenAborted(signal, resolve))), turn.ended]);
  unlisten();
  await turn.release();
  return holdQueue(acquirer, queue, options, timing, onHeld);
}

/** One attempt's search for a slot. */
export class SlotSearch {
  readonly #acquirer: Acquirer;
  readonly #name: string;
  readonly #plan: SlotPlan;
  readonly #options: PartOptions;
  /** The slots in the order in which they are asked for. */
  readonly #numbers: number[];
  /** Whether every slot has refused, and the caller has not waited since. */
  #foundFull = false;

  constructor(acquirer: Acquirer, name: string, plan: SlotPlan, first: number, options: PartOptions) {
    this.#acquirer = acquirer;
    this.#name = name;
    this.#plan = plan;
    this.#options = options;
    this.#numbers = Array.from({ length: plan.limit }, (_, offset) => (first + offset) % plan.limit);
  }

  /** Resolves to `null` if every slot is taken and `ifAvailable` is set. */
  async acquire(place: Place, queue: string): Promise<Slot | null> {
    if (this.#options.ifAvailable) return this.#tryEach();
    const { store, queues } = this.#acquirer;
    const short = this.#acquirer.waiterTiming(this.#options, { kind: "slot" });
    let joinsFirst = false;
    const found = await place.arrive(async () => {
      this.#foundFull = false;
      const arrival = place.hasWaited || short ? this.#plan.arrivalAfterLocalWait : this.#plan.arrival;
      // A custom store cannot show that the queue is free, except by granting it.
      joinsFirst = arrival === "inspectQueue" && !store.isTaken;
      return joinsFirst || queues.has(queue) ? null : this.#arrive(arrival, queue);
    });
    if (found) return found;
    const timing = this.#acquirer.waiterTiming(this.#options);
    const role = { timing, mustWait: () => (this.#foundFull = false) };
    const turn = (await this.#acquirer.plain(queue, this.#options, undefined, role))!;
    const stop = new AbortController();
    const retaken = turn.ended.then(() =>
      holdQueue(this.#acquirer, queue, { ...this.#options, signal: stop.signal }, timing),
    );
    const left = retaken.catch(() => {});
    try {
      const tries = joinsFirst || (this.#plan.triesBeforeWaiting && !this.#foundFull);
      const tried = tries ? await this.#tryQuietly() : null;
      return tried ?? (short && (await this.#waitWith(short))) ?? (await this.#waitForAny(false));
    } finally {
      stop.abort();
      const released = Promise.all([turn.release(), left]);
      // After an abort, the acquisition waits for it, within a bound.
      if (!this.#options.signal?.aborted) await released;
    }
  }

  async #arrive(arrival: Arrival, queue: string): Promise<Slot | null> {
    if (arrival === "waitBriefly") return this.#waitForAny(true);
    if (arrival === "inspectQueue") {
      const inspect = (signal: AbortSignal) => this.#acquirer.store.isTaken!(queue, { signal });
      if (await askDirectly(inspect, this.#options.signal).catch(() => false)) return null;
    }
    return this.#tryQuietly();
  }

  /** Waits with a `short` TTL, and then takes the slot with the permit's. Resolves to `null` if it was overtaken. */
  async #waitWith(short: Timing): Promise<Slot | null> {
    const { number, lease } = (await this.#waitForAny(false, short))!;
    await lease.release();
    return this.#take(number, { ifAvailable: true }).catch(() => null);
  }

  /** The wait that follows retries after a failure, or reports it if it is permanent. */
  #tryQuietly(): Promise<Slot | null> {
    return this.#tryEach().catch(() => null);
  }

  async #tryEach(): Promise<Slot | null> {
    for (const number of this.#numbers) {
      const slot = await this.#take(number, { ifAvailable: true });
      if (slot) return slot;
    }
    this.#foundFull = true;
    return null;
  }

  /** If `briefly`, it asks for the next slot only after a refusal, and gives up a moment after the last. */
  async #waitForAny(briefly: boolean, timing?: Timing): Promise<Slot | null> {
    const { signal } = this.#options;
    // Each wait has its own signal, because Node warns about more than ten listeners on one.
    const controllers = this.#numbers.map(() => new AbortController());
    const cancel = () => controllers.forEach((controller) => controller.abort(signal?.reason));
    const waits: Promise<Slot | null>[] = [];
    const [protocol, stopPolling] = briefly ? [] : pollInTurn(this.#acquirer.store, this.#plan);
    let slot: Slot | null = null;
    try {
      signal?.throwIfAborted();
      signal?.addEventListener("abort", cancel);
      for (const [index, number] of this.#numbers.entries()) {
        const refused = new Promise<null>((resolve) => {
          const role = { timing, mustWait: () => resolve(null) };
          waits.push(this.#take(number, { signal: controllers[index]!.signal }, protocol, role));
        });
        if (briefly && (slot = await Promise.race([...waits, refused]))) return slot;
      }
      const moment = briefly ? [new Promise<null>((resolve) => setTimeout(() => resolve(null), BRIEF_WAIT))] : [];
      return (slot = await Promise.race([...waits, ...moment]));
    } finally {
      signal?.removeEventListener("abort", cancel);
      stopPolling?.();
      cancel();
      const releaseSpare = (one: Slot | null) => one !== slot && one?.lease.release();
      const released = Promise.all(waits.map((wait) => wait.then(releaseSpare, () => false)));
      if (!signal?.aborted) await released;
    }
  }

  async #take(number: number, extra: LockOptions, protocol?: Protocol, role?: Role): Promise<Slot | null> {
    const name = derivedName(this.#name, { kind: "slot", number });
    const slotRole = { ...role, semaphore: this.#name };
    const lease = await this.#acquirer.plain(name, { ...this.#options, ...extra }, protocol, slotRole);
    return lease && { number, lease };
  }
}
