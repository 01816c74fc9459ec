// Acquires a permit: a slot in the way that the store supports, and the shared hold on its name.
import { derivedName } from "../wasm/access.js";
import type { Acquirer } from "../waiting/acquirer.js";
import { type Admitted, admit } from "../waiting/admission.js";
import { LeaseDeniedError, isPermanent } from "../base/errors.js";
import type { Hold, SlotPlan } from "../generated/types.js";
import { forwardAbort } from "../lease/lease-group.js";
import type { PartOptions } from "../lease/owner.js";
import { type LocalSlots, Place } from "../waiting/place.js";
import { locking } from "../wasm/protocol.js";
import { BRIEF_WAIT, type Slot, SlotSearch, holdQueue } from "./slots.js";
import { type PermitStore, permitsOf } from "../base/store.js";
import type { Token } from "../base/vocabulary.js";

/** If the slot's `token` is set, `lease` is the shared hold, and covers the slot too. */
type Found = Slot & Admitted & { token?: Token };

/** Resolves to `null` if every slot is taken and `ifAvailable` is set. */
export function acquirePermit(
  acquirer: Acquirer,
  name: string,
  plan: SlotPlan,
  hold: Hold | undefined,
  callersOptions: PartOptions,
): Promise<Found | null> {
  const { limit } = plan;
  const queue = derivedName(name, { kind: "queue", limit });

  async function findSlot(place: Place, options: PartOptions): Promise<Found | null> {
    const first = place.chooseSlot(limit);
    const store = hold && permitsOf(acquirer.store)?.open(name, limit, first);
    try {
      if (store) return await new WholePermit(acquirer, name, store, options).acquire(place, queue);
    } catch (error) {
      // The request names every key of the semaphore, which a cluster, a proxy or an ACL may refuse.
      if (!isRefusal(error)) throw error;
    }
    return new SlotSearch(acquirer, name, plan, first, options).acquire(place, queue);
  }

  async function ask(options: PartOptions, hasWaited: boolean, slots: LocalSlots): Promise<Found | null> {
    const place = new Place(slots, hasWaited, options.signal);
    const slot = await place.run(() => findSlot(place, options));

    const needsHold = slot && hold && !slot.token;
    return needsHold ? addHold(acquirer, name, hold, slot, options) : slot;
  }

  const key = `${hold ? "permits" : "slots"} ${queue}`;
  const heldName = hold ? name : derivedName(name, { kind: "slot", number: 0 });
  return admit(acquirer, { name, heldName, key, limit, listed: { name: queue, role: {} }, ask }, callersOptions);
}

/** If the slot is lost meanwhile, it is returned alone. Its aborted signal makes the caller start again. */
async function addHold(
  acquirer: Acquirer,
  name: string,
  plan: Hold,
  slot: Slot,
  options: PartOptions,
): Promise<Found | null> {
  const stop = new AbortController();
  const unlinks = [forwardAbort(options.signal, stop), forwardAbort(slot.lease.signal, stop)];

  try {
    const hold = await acquirer.hold(name, plan, { ...options, signal: stop.signal });
    if (hold) return { ...slot, hold };
  } catch (error) {
    if (slot.lease.signal.aborted) return slot;
    await slot.lease.release();
    throw error;
  } finally {
    for (const unlink of unlinks) unlink();
  }

  await slot.lease.release();
  return null;
}

/** A permit as one lease, on a store that takes the slot and the shared hold in one request. */
class WholePermit {
  readonly #acquirer: Acquirer;
  readonly #name: string;
  readonly #store: PermitStore;
  readonly #options: PartOptions;

  constructor(acquirer: Acquirer, name: string, store: PermitStore, options: PartOptions) {
    this.#acquirer = acquirer;
    this.#name = name;
    this.#store = store;
    this.#options = options;
  }

  async acquire(place: Place, queue: string): Promise<Found | null> {
    if (this.#options.ifAvailable) {
      // A try takes any free slot, so that a dead waiter never makes it report a free semaphore as busy.
      this.#store.holdQueue();
      return this.#take(true);
    }
    // The wait that follows retries after any other failure.
    const unlessRefused = (error: unknown) => (isRefusal(error) ? Promise.reject(error) : null);
    const found = await place.arrive(() => this.#take(true).catch(unlessRefused));
    if (found) return found;
    const stop = new AbortController();
    let joined: Promise<unknown> | undefined;
    const timer = setTimeout(() => (joined = this.#join(queue, stop.signal).catch(() => {})), BRIEF_WAIT);
    try {
      return await this.#take(false);
    } finally {
      clearTimeout(timer);
      if (joined) stop.abort();
      // After an abort, the acquisition waits for it, within a bound.
      if (!this.#options.signal?.aborted) await joined;
    }
  }

  /** Holds the queue until `signal` aborts, and so gets the next slot. The permit's own requests report failures. */
  async #join(queue: string, signal: AbortSignal): Promise<void> {
    const hold = (kind: "permitQueue" | "ordering", until: AbortSignal, onError: () => void) => {
      const options = { ...this.#options, signal: until, onError };
      const timing = this.#acquirer.waiterTiming(options, { kind });
      return holdQueue(this.#acquirer, queue, options, timing, () => this.#store.holdQueue());
    };
    // A failure may mean that the store is too slow for the shortest TTL.
    const brief = new AbortController();
    const unlink = forwardAbort(signal, brief);
    await hold("permitQueue", brief.signal, () => brief.abort()).catch(() => {});
    unlink();
    return hold("ordering", signal, () => {});
  }

  async #take(ifAvailable: boolean): Promise<Found | null> {
    const store = this.#store;
    const role = { shared: true, permit: store };
    const lease = await this.#acquirer.plain(this.#name, { ...this.#options, ifAvailable }, locking(store), role);
    if (!lease) return null;
    lease.releaseRemains = store.releaseRemains;
    return { ...store.slotOf(lease.grantedToken), lease };
  }
}

function isRefusal(error: unknown): boolean {
  return error instanceof LeaseDeniedError && isPermanent(error.cause);
}
