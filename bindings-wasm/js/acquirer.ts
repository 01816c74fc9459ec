// Acquires single leases for one manager: exclusive ones, with the turnstile that keeps readers from starving them, and
// shared ones. The names and their order are those of Tenure's other clients.
import { ErrorReporter } from "./error-reporter.js";
import { StoreError, isPermanent } from "./errors.js";
import type { HeldLease } from "./held-lease.js";
import { LockRequest, type Role, type Shared } from "./lock-request.js";
import type { LeaseOptions, LockOptions } from "./options.js";
import { type Protocol, locking } from "./protocol.js";
import type { Sharing, Store } from "./store.js";
import { outlastingFailover } from "./stores/self-check.js";
import { TokenHistory } from "./token-history.js";

const TURNSTILE = "~turnstile";

export class Acquirer {
  readonly store: Store;
  readonly shared: Shared;
  readonly #exclusive: Protocol;
  readonly #readers: Protocol | undefined;

  constructor(store: Store, defaults: LeaseOptions) {
    this.store = store;
    this.#exclusive = locking(store);
    this.#readers = store.sharing && locking(behindTurnstile(store.sharing));
    this.shared = {
      defaults,
      requests: new Set(),
      queues: new Map(),
      tokens: new TokenHistory(),
      errors: new ErrorReporter(),
    };
  }

  /** Acquires a lock that has no readers. */
  plain(name: string, options: LockOptions, protocol = this.#exclusive, role: Role = {}): Promise<HeldLease | null> {
    return new Promise((resolve, reject) => {
      if (options.signal?.aborted) throw options.signal.reason;
      const asking = options.signal && !options.ifAvailable ? waitingForPrimary(protocol) : protocol;
      new LockRequest(this.shared, asking, name, options, role, resolve, reject).enter();
    });
  }

  /** The store must have a shared mode. */
  reader(name: string, options: LockOptions): Promise<HeldLease | null> {
    return this.plain(name, options, this.#readers!, { shared: true });
  }

  /** While readers may be in its way, a writer holds the turnstile, which keeps new readers out. */
  writer(name: string, options: LockOptions): Promise<HeldLease | null> {
    const turnstile = this.store.sharing?.turnstile;
    if (!turnstile || options.ifAvailable) return this.plain(name, options);
    let giveUp: AbortController | undefined;
    let held: Promise<HeldLease | null> | undefined;
    return this.plain(name, options, this.#exclusive, {
      busy: (holder) => {
        if (giveUp || (holder !== undefined && turnstile.readersHaveNoHolder)) return;
        giveUp = new AbortController();
        // It affects only the order. The writer's own requests report a store that fails.
        const { ttl, grace } = options;
        const waiting = { ttl, grace, signal: giveUp.signal, onError() {} };
        held = this.plain(name + TURNSTILE, waiting, this.#exclusive, { hidden: true }).catch(() => null);
      },
      waited() {
        giveUp?.abort();
        void held?.then((lease) => lease?.release());
      },
    });
  }
}

/** Returns `protocol` for a wait that a signal can end, which outlasts a failover. */
function waitingForPrimary(protocol: Protocol): Protocol {
  const ask: Protocol["ask"] = async (call, node) => {
    try {
      return await protocol.ask(call, node);
    } catch (error) {
      throw outlastingFailover(error);
    }
  };
  return { ...protocol, ask };
}

/** Returns the store for readers, which finds a lock busy while a writer has its turnstile. */
function behindTurnstile({ readers, turnstile }: Sharing): Store {
  if (!turnstile) return readers;
  return {
    ...readers,
    async ask(call) {
      if (call.request.kind !== "acquire") return readers.ask(call);
      const isTaken = await turnstile.isTaken(call.lock + TURNSTILE, call).catch((cause: unknown) => {
        // A store that refuses the turnstile's name refuses it to writers as well.
        if (isPermanent(cause)) return false;
        const { message, kind, code } = cause as StoreError;
        throw new StoreError({ kind: "notSent" }, message, { cause, kind, code });
      });
      return isTaken ? { kind: "busy" } : readers.ask(call);
    },
  };
}
