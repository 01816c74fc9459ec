import type { ChurningSet } from "./churning.js";
import { whenAborted } from "./abort.js";
import type { Leading } from "../generated/types.js";
import { type Closable, closable } from "./lifetime.js";
import type { HeldBack } from "./pending-call.js";
import type { Instant, Micros, NodeReply, NodeRequest, Nonce, Reply, Request, Token } from "./vocabulary.js";

export type { Leading };

/** One request about one lock, as passed to a store. */
export interface Call {
  lock: string;
  request: Request;
  /** Aborts when the request times out, or for `watch`, when hints are not needed any more. */
  signal: AbortSignal;
  /** Reports that the lock may have become free. A store calls it after a `watch` request. */
  hint(): void;
  /** Aborts when the attempt to lock has ended and is cleaned up. It is created on first use. @internal */
  readonly finished?: AbortSignal;
  /** For the `watch` of a semaphore's slot, how many slots the caller watches. @internal */
  readonly slots?: number;
  /** The time until the request times out. @internal */
  readonly timeLeft?: Micros;
  /** Reports that the request waits in the store's backlog. @internal */
  holdBack?(place: HeldBack): void;
  /** Reports that the store sends something for the request. @internal */
  admit?(): void;
  /** See `onAbort`. @internal */
  whenAborted?(listener: () => void): () => void;
}

/** A backend that keeps locks. */
export interface Store {
  /** How clients wait for a held lock. Default: `poll`. */
  readonly waiting?: "poll" | "pollAndWatch" | "queue";
  /** Set if the waiters for a lock can also queue, while all others wait as `waiting` says. See `queueOf`. @internal */
  readonly queue?: LockQueue;
  /** Set if a watch also reports that a lease has expired. @internal */
  readonly wakesAtExpiry?: boolean;
  /** The resolution of the store's clock. Default: 1 ms. */
  readonly quantum?: Micros;
  /**
   * Executes a request. Throw a `StoreError` to report whether a failed request may have been executed. After any other
   * error, Tenure assumes that it may have been.
   *
   * A renewal must either keep every earlier promise (never move the expiry earlier), or always set exactly the
   * requested TTL. Its reply can be lost or it can arrive late, so any other shortening could free the lock while the
   * holder still relies on it.
   */
  ask(call: Call): Promise<Reply>;
  /** Set if some names are invalid on this store. Returns why this one is invalid. @internal */
  readonly nameFault?: (lock: string) => string | undefined;
  /** Set if the store can hold elections. @internal */
  readonly leaders?: Leaders;
  /** Set if locks are held on a majority of nodes. `ask` is not used then. @internal */
  readonly quorum?: QuorumNodes;
  /** What is behind the store, for fences, `tenure/admin`, `tenure/server` and `tenure/ticket`. @internal */
  readonly backend?: {
    redis?: object;
    postgres?: object;
    /** With `postgres`: resolves once the server's settings have passed. */
    check?: (signal: AbortSignal) => Promise<void>;
    memory?: object;
    durableObject?: object;
  };
  /** The function that made a built-in store without a `backend`, for messages. @internal */
  readonly madeBy?: string;
  /** Replaces the machines' default pauses between polls. @internal */
  readonly polling?: { pollFloor: Micros; pollCeiling: Micros };
  /** Set if the store has a shared mode. @internal */
  readonly sharing?: Sharing;
  /** Returns whether a lock is held, which may decide only the order of waiters. Set if the store can tell. @internal */
  readonly isTaken?: (lock: string, timeout: Pick<Call, "signal">) => Promise<boolean>;
  /** For a held lease whose holder is recorded, returns a function that records it as detached. @internal */
  readonly ticketRecorder?: (lock: string, token: Token) => (() => Promise<void>) | undefined;
  /** Set if this process can record and read who holds a lock. Read it with `holdersOf`. @internal */
  readonly holders?: Holders | undefined;
  /** Set if the store learns when a connection ends. The driver of a lease is in it from its grant on. @internal */
  readonly renewers?: ChurningSet<Renewer> | undefined;
  /** Set if the store has fences. Returns the highest token if `token` is stale. @internal */
  readonly raiseFence?: (resource: string, token: Token, signal: AbortSignal) => Promise<Token | undefined>;
}

/** A holder or a leader that wants to learn early whether a restarted server still has its lease. @internal */
export interface Renewer {
  renewSoon(): void;
}

/** A driver's own call, which has not passed through a store that wraps another. */
export interface QueueCall extends Call {
  /** When the request times out. */
  readonly respondBy: Instant;
}

/** A store's queue for exclusive locks. */
export interface LockQueue {
  /** The `ask` of the store whose queue this is. */
  readonly beside: Store["ask"];
  ask(call: QueueCall): Promise<Reply>;
}

/**
 * Returns `store` as the waiters in its queue use it. A copy of a store with another `ask` has no queue, because that
 * must get every request, and was written for those that `waiting` announces.
 * @internal
 */
export function queueOf(store: Store): Store | undefined {
  const { ask, queue } = store;
  return queue?.beside === ask ? { ...store, waiting: "queue", ask: queue.ask } : undefined;
}

/** The shared mode of a store. */
export interface Sharing {
  /** Executes the requests of readers. */
  readonly readers: Store;
  /** Set unless the store's own queue keeps readers from starving writers. */
  readonly turnstile?: {
    hasReaders(lock: string, timeout: Pick<Call, "signal">): Promise<boolean>;
    /** Whether a `busy` reply that names a holder proves that the holder is no reader. */
    readonly readersHaveNoHolder: boolean;
  };
  /** Set if the readers are in a stored list, whose size is the highest limit of a semaphore. */
  readonly hasReaderList?: boolean;
  /** Set if one request can take a semaphore's slot and the shared hold. Read it with `permitsOf`. */
  readonly permits?: Permits | undefined;
}

/** Permits that are one lease each. */
export interface Permits {
  /** The `ask` of the store whose slots these are. */
  readonly beside: Store["ask"];
  /** Returns the store for one permit, which looks at the slot `first` first, unless the server has turned out unfit. */
  open(name: string, limit: number, first: number): PermitStore | undefined;
}

/** A store as the lease of one permit uses it. The lease has the nonce and the token of the shared hold. */
export interface PermitStore extends Store {
  slotNames(): string[];
  /** Lets the caller take the last free slot, because it holds the semaphore's queue or cannot wait. */
  holdQueue(): void;
  /** Returns the slot that was granted with the lease's `token`. */
  slotOf(token: Token): { number: number; name: string; nonce: Nonce; token: Token };
  /** Releases the other part, if a renewal has found one gone. The machine does not release such a lease. */
  releaseRemains(): Promise<void>;
}

/** A copy of a store with another `ask` has none, because that must get the requests for slots. @internal */
export function permitsOf({ ask, sharing }: Store): Permits | undefined {
  return sharing?.permits?.beside === ask ? sharing.permits : undefined;
}

/** The records in which a store's holders say who they are. @internal */
export interface Holders {
  /** The `ask` of the store whose records these are. */
  readonly beside: Store["ask"];
  /** Starts the record of a lease, unless the process has too many. */
  readonly record: ((lease: RenewedLease) => HolderRecord | undefined) | undefined;
  /** Describes a holder of the lock for a message, if one is recorded. */
  describe(name: string): Promise<string | undefined>;
  /** Stores the last attempt of a scheduled job, unless a later one is stored. */
  writeAttempt(name: string, token: Token, record: string, signal: AbortSignal): Promise<unknown>;
  /** Set for a store from `identify()`, whose holders are recorded whatever their options. */
  readonly identity?: { readonly label: string | undefined };
}

/** @internal */
export interface RenewedLease {
  /** A permit has two. */
  readonly grants: readonly Grant[];
  readonly grantedAt: Instant;
  /** Has the record as a part until that is deleted, so that `close` waits for it. */
  readonly owner: { add(part: object): void; delete(part: object): void };
  /** Returns whether the lease's latest request to the store has failed. */
  isFailing(): boolean;
}

/** @internal */
export interface Grant {
  readonly name: string;
  readonly nonce: Nonce;
  readonly token: Token;
}

/** Neither method waits or fails. @internal */
export interface HolderRecord {
  /** Writes the record if that is due. */
  renewed(): void;
  /** Deletes it. Call this once. */
  end(): void;
}

/** A copy of a store with another `ask` has none, because it may change the names of locks. @internal */
export function holdersOf({ ask, holders }: Store): Holders | undefined {
  return holders?.beside === ask ? holders : undefined;
}

/** The current leader, its remaining TTL if the store reports it, and its value. */
export interface Sight {
  leader: Leading;
  remaining?: Micros | undefined;
  value: string;
}

/** Publishes and reads the values of leaders. */
export interface Leaders {
  /** Throws a permanent refusal if `leader` does not hold the lock, or has published a later edition. */
  proclaim(lock: string, leader: Leading, value: string, signal: AbortSignal): Promise<void>;
  look(lock: string, signal: AbortSignal): Promise<Sight | undefined>;
}

/** A request for one node of a quorum. */
export type NodeCall = Omit<Call, "request"> & { request: NodeRequest };

/** The nodes of a store that holds locks on a majority. */
export interface QuorumNodes {
  readonly size: 3 | 5;
  ask(node: number, call: NodeCall): Promise<NodeReply>;
  /** Calls `hint` whenever the lock may have become free, until `signal` aborts. */
  watch?(lock: string, hint: () => void, signal: AbortSignal): void;
  leaders?(node: number): Leaders;
}

/** Creates a custom store from an implementation of `Store.ask`. Waiters poll it. */
export function fromFunction(ask: Store["ask"]): Store & Closable {
  if (typeof ask !== "function") throw new TypeError("fromFunction() takes a function that executes one request");
  return closable({ ask });
}

/**
 * Calls `listener` when the call is aborted, and returns a function that removes it. Unlike reading `call.signal`, this
 * creates no `AbortSignal`, which takes microseconds in Node.
 * @internal
 */
export function onAbort(call: Pick<Call, "signal" | "whenAborted">, listener: () => void): () => void {
  return call.whenAborted ? call.whenAborted(listener) : whenAborted(call.signal, listener);
}
