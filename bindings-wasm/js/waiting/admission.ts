// The waiters of one store for a semaphore, or for a lock whose readers are limited. They wait in a pool, whose width is
// the number of grants that the store can still make to them. The others send nothing.
import type { Acquirer } from "./acquirer.js";
import { identifies, toTiming } from "../lease/arguments.js";
import type { HeldLease } from "../lease/held-lease.js";
import type { PartOptions } from "../lease/owner.js";
import { LocalSlots } from "./place.js";
import type { Attempt } from "../pool/attempt.js";
import { Pool, type PoolUser } from "../pool/pool.js";
import { type Settings, Waiter } from "../pool/waiter.js";
import type { Role } from "../lease/role.js";
import type { Listed } from "../lease/shared.js";
import type { Store } from "../base/store.js";
import { IN_WORKER } from "../runtime/workers.js";

/** It counts against the limit until `lease` is lost, or its release has ended. */
export interface Admitted {
  readonly lease: HeldLease;
  /** A permit's shared hold, if that is a lease of its own. */
  readonly hold?: HeldLease | undefined;
}

export interface AdmissionPlan<Grant extends Admitted = Admitted> {
  /** The caller's name for the lock. */
  readonly name: string;
  /** The lock whose holder a long wait names, if holders do not hold `name` itself. */
  readonly heldName?: string | undefined;
  /** Callers with the same key share one limit. */
  readonly key: string;
  readonly limit: number;
  /** What `query()` shows until a request is made for the caller. */
  readonly listed: Listed;
  /** For a reader, the local writer that it must not overtake. */
  readonly writerAhead?: object | undefined;
  /** Makes one attempt, whose grant may go to another caller. `hasWaited` says that it began behind local callers. */
  ask(options: PartOptions, hasWaited: boolean, slots: LocalSlots): Promise<Grant | null>;
}

/** The queues that have a holder or a waiter. */
const queuesByStore = new WeakMap<Store, Map<string, AdmissionQueue>>();

/** Resolves to `null` if the store has no room and `ifAvailable` is set. */
export function admit<Grant extends Admitted>(
  acquirer: Acquirer,
  plan: AdmissionPlan<Grant>,
  options: PartOptions,
): Promise<Grant | null> {
  options.signal?.throwIfAborted();

  const { store, shared } = acquirer;
  const timing = toTiming(options, shared.defaults);
  const sharesAttempts = !options.ifAvailable && store.waiting !== "queue";
  const settings = {
    shared,
    ttl: acquirer.ttlOf(timing),
    grace: timing.grace,
    drift: timing.drift,
    identifies: identifies(options, shared.defaults),
    isReader: false,
    sharesAttempts,
  };

  return new AdmissionWaiter(queueFor(store, plan), plan, settings, options).acquire() as Promise<Grant | null>;
}

function queueFor(store: Store, { key, limit }: AdmissionPlan): AdmissionQueue {
  // A Worker's runtime can cancel a holder without notice, which would count against the limit forever.
  if (IN_WORKER) return new AdmissionQueue(limit, () => {});

  const queues = queuesByStore.get(store) ?? new Map<string, AdmissionQueue>();
  queuesByStore.set(store, queues);

  const queue = queues.get(key) ?? new AdmissionQueue(limit, () => queues.delete(key));
  queues.set(key, queue);
  return queue;
}

class AdmissionWaiter extends Waiter<Admitted> implements Listed {
  readonly plan: AdmissionPlan;
  readonly #queue: AdmissionQueue;

  constructor(queue: AdmissionQueue, plan: AdmissionPlan, settings: Settings, options: PartOptions) {
    super(settings, options);
    this.plan = plan;
    this.#queue = queue;
  }

  get name(): string {
    return this.plan.listed.name;
  }

  get role(): Role {
    const isListedByAttempt = this.#queue.pool.attemptOf(this)?.hasOwnWaiters;
    return isListedByAttempt ? { hidden: true } : this.plan.listed.role;
  }

  acquire(): Promise<Admitted | null> {
    const result = this.begin(this.plan.name, this.plan.heldName);
    this.settings.shared.requests.add(this);
    this.#queue.add(this);
    return result;
  }

  override canUseGrantOf(other: this): boolean {
    return super.canUseGrantOf(other) && this.plan.writerAhead === other.plan.writerAhead;
  }

  protected get lastError(): unknown {
    return this.#queue.pool.lastErrorOf(this);
  }

  protected get hasOutcome(): boolean {
    return this.#queue.pool.hasOutcome;
  }

  protected leave(reason: unknown): void {
    this.#queue.remove(this, reason);
  }

  protected override endWait(): void {
    super.endWait();
    this.settings.shared.requests.delete(this);
  }
}

class AdmissionQueue implements PoolUser<AdmissionWaiter> {
  readonly pool = new Pool<AdmissionWaiter>(this);
  readonly #limit: number;
  readonly #onEmpty: () => void;
  readonly #slots = new LocalSlots();
  /** Those that wait, try or hold. */
  readonly #members = new Set<AdmissionWaiter>();
  /** The holders and tries that count against the limit. */
  readonly #counted = new Set<AdmissionWaiter>();

  constructor(limit: number, onEmpty: () => void) {
    this.#limit = limit;
    this.#onEmpty = onEmpty;
  }

  add(waiter: AdmissionWaiter): void {
    this.#members.add(waiter);
    if (!waiter.options.ifAvailable) return this.pool.add(waiter);

    // A try asks even if there is no room, because a holder may have lost its grant without knowing yet.
    if (this.pool.size < this.width()) this.#counted.add(waiter);
    this.pool.addSeparately(waiter);
  }

  remove(waiter: AdmissionWaiter, reason?: unknown): void {
    this.#members.delete(waiter);
    this.#counted.delete(waiter);
    if (this.#members.size === 0) this.#onEmpty();
    this.pool.remove(waiter, reason);
  }

  width(): number {
    return this.#limit - this.#counted.size;
  }

  async run(attempt: Attempt<AdmissionWaiter>, hasWaited: boolean): Promise<void> {
    const controller = new AbortController();
    attempt.onCancel = (reason) => controller.abort(reason);

    const { plan } = attempt.waiter;
    const { ttl, grace, driftPpm, identify, ifAvailable } = attempt.waiter.options;
    const options = { ttl, grace, driftPpm, identify, ifAvailable, signal: controller.signal, owner: attempt };

    try {
      this.#deliver(attempt, await plan.ask(options, hasWaited, this.#slots));
    } catch (error) {
      if (attempt.isCancelled) return;
      const waiter = this.pool.finish(attempt);
      waiter.reject(error);
      this.remove(waiter);
    }
  }

  #deliver(attempt: Attempt<AdmissionWaiter>, grant: Admitted | null): void {
    if (attempt.isCancelled) {
      void grant?.lease.release();
      void grant?.hold?.release();
      return;
    }

    const waiter = this.pool.finish(attempt);
    waiter.resolve(grant);
    if (!grant) return this.remove(waiter);

    if (!waiter.options.ifAvailable) this.#counted.add(waiter);
    void grant.lease.ended.then(() => this.remove(waiter));
    this.pool.adjust();
  }
}
