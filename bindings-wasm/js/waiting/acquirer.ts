// Acquires single leases for one manager, exclusive or shared, as the core's plan says.
import { ChurningMap, ChurningSet } from "../base/churning.js";
import { planAccess } from "../wasm/access.js";
import { identifies, toTiming } from "../lease/arguments.js";
import { Driver, type Timing, configFor } from "../lease/driver.js";
import { ErrorReporter } from "../lease/error-reporter.js";
import { outlastingFirstConnect } from "../runtime/first-connect.js";
import type { Hold, WaiterEntry } from "../generated/types.js";
import type { HeldLease } from "../lease/held-lease.js";
import type { LocalQueue } from "./local-queue.js";
import { LockWaiter } from "./lock-waiter.js";
import { wasm } from "../wasm/module.js";
import { NestingCheck } from "../lease/nesting.js";
import type { ManagerOptions } from "../base/options.js";
import type { Owner, PartOptions } from "../lease/owner.js";
import { type Protocol, locking } from "../wasm/protocol.js";
import type { Role } from "../lease/role.js";
import type { Shared } from "../lease/shared.js";
import { type Store, queueOf } from "../base/store.js";
import type { Warn } from "../stores/self-check.js";
import { TokenHistory } from "../lease/token-history.js";
import { WaitingWriter, behindTurnstile } from "./turnstile.js";
import type { Micros } from "../base/vocabulary.js";

export class Acquirer {
  readonly store: Store;
  readonly shared: Shared;
  readonly queues = new ChurningMap<string, LocalQueue>();
  readonly #exclusive: Protocol;
  /** For the callers that wait for an exclusive lock. */
  readonly #waiting: Protocol;
  #exclusiveHold: Hold | undefined;
  #readers: Protocol | undefined;
  /** The timing that was checked last. Most requests of a manager have the same. */
  #checked: (Timing & { ttl: Micros }) | undefined;

  constructor(store: Store, defaults: ManagerOptions, warn: Warn) {
    this.store = store;
    this.#exclusive = locking(store);
    this.#waiting = locking(queueOf(store) ?? store);
    this.shared = {
      store,
      defaults,
      requests: new ChurningSet(),
      tokens: new TokenHistory(),
      errors: new ErrorReporter(),
      nesting: new NestingCheck(store, warn),
    };
  }

  /** Returns the TTL, which may be the default. Throws a `RangeError` if the timing is invalid. */
  ttlOf(timing: Timing, protocol = this.#exclusive): Micros {
    const checked = this.#checked;
    if (checked && isSameTiming(checked, timing)) return checked.ttl;

    const driver = new Driver(protocol, "", timing, { event() {}, replied() {}, failed() {} });
    this.#checked = { ...timing, ttl: driver.ttl };
    driver.stop();
    return this.#checked.ttl;
  }

  /** Returns the shorter timing of a waiter's entry, which a dead waiter must not keep for long, if it has one. */
  waiterTiming(options: PartOptions, entry: WaiterEntry = { kind: "ordering" }): Timing | undefined {
    const timing = toTiming(options, this.shared.defaults);
    const shorter = wasm().waiter_timing(configFor(this.store, timing), entry);
    return shorter && { ...shorter, drift: timing.drift };
  }

  /** Acquires a lock that has no readers. */
  plain(name: string, options: PartOptions, protocol = this.#exclusive, role: Role = {}): Promise<HeldLease | null> {
    const { shared } = this;
    const timing = role.timing ?? toTiming(options, shared.defaults);
    const isRecorded = identifies(options, shared.defaults) && !isWaitersEntry(role, protocol);
    const plan = { shared, protocol, name, role, timing, isTry: Boolean(options.ifAvailable), identifies: isRecorded };
    const queues = role.permit ? new ChurningMap<string, LocalQueue>() : this.queues;

    const acquire = () => {
      try {
        if (options.signal?.aborted) throw options.signal.reason;
        return new LockWaiter(queues, plan, this.ttlOf(timing, protocol), options).acquire();
      } catch (error) {
        return Promise.reject(error);
      }
    };
    return plan.isTry ? outlastingFirstConnect(acquire) : acquire();
  }

  /** Acquires a lock that may have readers. */
  exclusive(name: string, options: PartOptions): Promise<HeldLease | null> {
    return this.hold(name, (this.#exclusiveHold ??= planAccess(this.store, { kind: "exclusive" }).hold!), options);
  }

  /** Acquires the name itself. For a shared `hold`, the store must have that mode. */
  hold(name: string, hold: Hold, options: PartOptions): Promise<HeldLease | null> {
    if (hold.kind === "shared") {
      this.#readers ??= locking(hold.behindTurnstile ? behindTurnstile(this.store) : this.store.sharing!.readers);
      return this.plain(name, options, this.#readers, { shared: true, takesTurns: true });
    }

    const when = hold.turnstile;
    const protocol = options.ifAvailable ? this.#exclusive : this.#waiting;
    if (!when || options.ifAvailable) return this.plain(name, options, protocol, { takesTurns: true });

    const turnstileFor = (owner: Owner) =>
      new WaitingWriter(this.store, name, when, (turnstile, signal) => {
        const role = { hidden: true, timing: this.waiterTiming(options) };
        // The writer's own requests report a store that fails.
        return this.plain(turnstile, { signal, owner, onError() {} }, this.#exclusive, role);
      });
    return this.plain(name, options, protocol, { takesTurns: true, turnstileFor });
  }
}

function isSameTiming(one: Timing, other: Timing): boolean {
  const hasSameLimits = one.drift === other.drift && one.attemptTimeout === other.attemptTimeout;
  return one.term === other.term && one.grace === other.grace && hasSameLimits;
}

/** Returns whether a lease only keeps a waiter's place, as in a turnstile or a semaphore's queue. */
function isWaitersEntry({ takesTurns, permit, semaphore, timing }: Role, { isElection }: Protocol): boolean {
  return timing !== undefined || !(takesTurns || permit || semaphore !== undefined || isElection);
}
