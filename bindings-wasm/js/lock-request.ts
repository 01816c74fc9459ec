// One request for one lock, from the wait to the end of its lease.
import { whenAborted } from "./abort.js";
import type { Acquisition, Part, PartOptions } from "./acquisition.js";
import { toTiming } from "./arguments.js";
import { Driver, type DriverEvent, type Listener, type Timing } from "./driver.js";
import { entropy } from "./entropy.js";
import type { ErrorReporter } from "./error-reporter.js";
import { AccessDenied, LeaseDeniedError, LeaseLostError, abortReason, isPermanent } from "./errors.js";
import { HeldLease, type TokenWentBack } from "./held-lease.js";
import { LocalQueue, type Queued } from "./local-queue.js";
import type { LockOptions, ManagerOptions } from "./options.js";
import { type PageWatcher, isPageLeft, unwatchPage, watchPage } from "./page.js";
import type { AnyReply, AnyRequest, Protocol } from "./protocol.js";
import type { PermitStore, Store } from "./store.js";
import type { TokenHistory } from "./token-history.js";
import type { Instant, Token } from "./vocabulary.js";

/** A store that has never given a valid reply is given up after this many malformed ones. */
const MAX_MALFORMED = 3;

const workingStores = new WeakSet<Store>();

/** What the requests of one manager share. */
export interface Shared {
  readonly defaults: ManagerOptions;
  /** The requests that wait or hold, in the order in which they were made. */
  readonly requests: Set<Listed>;
  readonly queues: Map<string, LocalQueue<LockRequest>>;
  readonly tokens: TokenHistory;
  readonly errors: ErrorReporter;
}

/** What `query()` reads of a request. */
export interface Listed {
  readonly name: string;
  readonly role: Role;
  /** Set while it is held. */
  readonly token?: Token | undefined;
}

/** What distinguishes a request from that for a plain lock. */
export interface Role {
  readonly shared?: boolean;
  /**
   * Set for a permit that is one lease. It stays out of the manager's queue for the name, where it would hold back
   * readers while it waits for a slot. Its caller has another way after a permanent refusal, so that is not reported.
   */
  readonly permit?: PermitStore;
  /** Replaces the caller's timing, for a waiter's entry. */
  readonly timing?: Timing | undefined;
  /** `query()` omits it. */
  readonly hidden?: boolean;
  /** Called whenever the store finds the lock taken. */
  busy?(holder: Token | undefined): void;
  /** Called whenever it turns out to be behind another request, of this manager or at the store. */
  mustWait?(): void;
  /** Called when the wait has ended, in any way. */
  waited?(): void;
}

export class LockRequest implements Listed, Listener, PageWatcher, Part, Queued {
  readonly name: string;
  readonly role: Role;
  readonly #shared: Shared;
  readonly #store: Store;
  readonly #options: LockOptions;
  readonly #acquisition: Acquisition;
  readonly #createDriver: () => Driver;
  readonly #resolve: (lease: HeldLease | null) => void;
  readonly #reject: (error: unknown) => void;
  #driver: Driver;
  /** While its page is left, a wait is `suspended`: it is in no queue, neither here nor at the store. */
  #state: "queued" | "waiting" | "suspended" | "held" | "over" = "queued";
  #lease: HeldLease | undefined;
  #tokenWentBack: TokenWentBack | undefined;
  #quorumWatch: AbortController | undefined;
  #unlisten: (() => void) | undefined;
  #malformed = 0;
  #failedReleases = 0;

  /** Makes the request. It ends with one call of `resolve` or `reject`. */
  constructor(
    shared: Shared,
    protocol: Protocol,
    name: string,
    options: PartOptions,
    role: Role,
    resolve: (lease: HeldLease | null) => void,
    reject: (error: unknown) => void,
  ) {
    const { signal, ifAvailable, onError = shared.defaults.onError } = options;
    this.name = name;
    this.role = role;
    this.#shared = shared;
    this.#store = protocol.store;
    this.#options = { signal, ifAvailable, onError };
    this.#acquisition = options.acquisition;
    this.#resolve = resolve;
    this.#reject = reject;
    const timing = role.timing ?? toTiming(options, shared.defaults);
    this.#createDriver = () => new Driver(protocol, name, timing, this);
    this.#driver = this.#createDriver();
  }

  get isHeld(): boolean {
    return this.#state === "held";
  }

  get token(): Token | undefined {
    return this.isHeld ? this.#lease!.grantedToken : undefined;
  }

  get lastError(): unknown {
    return this.#driver.lastError;
  }

  get due(): Instant {
    return this.#driver.due;
  }

  enter(): void {
    this.#shared.requests.add(this);
    watchPage(this);
    this.#acquisition.add(this);
    this.#unlisten = whenAborted(this.#options.signal, this.#abort);
    if (isPageLeft()) this.pageLeft();
    else this.#joinQueue();
  }

  /** Gives up whatever protects no work, which would otherwise block others for a TTL. */
  pageLeft(): void {
    if (this.isHeld) {
      if (!this.#acquisition.isComplete) this.#lease!.revoke(new LeaseLostError(this.name, "released"));
      return;
    }
    const started = this.#state === "waiting";
    this.#state = "suspended";
    this.#leaveQueue();
    if (started) this.#replaceDriver();
  }

  pageReturned(): void {
    if (this.#state !== "suspended") return;
    this.#state = "queued";
    this.#joinQueue();
  }

  start(): void {
    if (this.#state !== "queued") return;
    if (isPageLeft()) return this.pageLeft();
    this.#state = "waiting";
    const seen = this.#shared.tokens.highest(this.name);
    if (seen !== undefined) this.#driver.remember(seen);
    const wait = { kind: this.#options.ifAvailable ? "once" : "forever" } as const;
    this.#driver.handle({ kind: "acquire", entropy: entropy(), wait });
  }

  hint(): void {
    if (this.#state === "waiting") this.#driver.hint();
  }

  forget(): void {
    this.#shared.requests.delete(this);
  }

  cancel(reason: unknown): void {
    if (this.isHeld || this.#state === "over") return;
    this.#reject(reason);
    this.#withdraw();
  }

  abandon(): HeldLease | undefined {
    if (!this.isHeld || this.#lease!.releasing) return undefined;
    this.#end();
    this.#driver.abandon();
    return this.#lease;
  }

  stop(): void {
    this.#driver.abandon();
    if (this.isHeld) this.event({ kind: "released", confirmed: false });
  }

  stopped(): void {
    this.#acquisition.delete(this);
  }

  event(event: DriverEvent): void {
    switch (event.kind) {
      case "tokenWentBack":
        this.#tokenWentBack = { seen: event.seen, got: event.got };
        return;
      case "acquired":
        return this.#acquired(event.token);
      case "denied":
        if (this.#state === "over") return;
        if (event.reason.kind === "busy") this.#resolve(null);
        else this.#reject(new LeaseDeniedError(this.name, event.reason.kind, { cause: this.#driver.lastError }));
        return this.#end();
      case "lost":
        if (!this.#lease) this.#reject(new LeaseLostError(this.name, event.reason, { cause: this.#driver.lastError }));
        this.#end();
        break;
      case "released":
        // After failures, the caller may have stopped waiting for this release.
        if (this.isHeld && this.#driver.releaseFoundGone()) return this.event({ kind: "lost", reason: "gone" });
        this.#end();
        break;
      case "closed":
        // Clean-up may have freed the lock after the next request found it busy.
        return this.#queue?.hint();
    }
    this.#lease?.notify(event);
  }

  replied(reply: AnyReply): void {
    const { kind } = reply;
    this.#shared.errors.succeeded();
    // It may have been forgotten although it was only late.
    if (this.#state !== "over") this.#shared.requests.add(this);
    if (this.#state !== "waiting") return;
    workingStores.add(this.#store);
    // The store's own queue keeps the order from here on, also among other clients.
    if (kind === "enqueued") this.#queue?.pass(this);
    if (kind === "busy" || kind === "enqueued") this.role.mustWait?.();
    if (reply.kind === "busy") this.role.busy?.("holder" in reply ? reply.holder : undefined);
    if (kind === "busy" && !this.#options.ifAvailable && this.#store.quorum?.watch && !this.#quorumWatch) {
      this.#quorumWatch = new AbortController();
      this.#store.quorum.watch(this.name, this.#driver.hint, this.#quorumWatch.signal);
    }
  }

  failed(error: unknown, { kind }: AnyRequest, malformed: boolean): void {
    if (this.#state === "waiting" && malformed && !workingStores.has(this.#store)) {
      if (++this.#malformed === MAX_MALFORMED) {
        this.#reject(new LeaseDeniedError(this.name, "failed", { cause: error }));
        this.#withdraw();
      }
    }
    const isDenied = error instanceof AccessDenied || (isPermanent(error) && this.#driver.isRefusedByMajority);
    // Without a watch, the waiter still polls.
    if (isDenied && kind !== "release" && kind !== "watch") {
      this.cancel(new LeaseDeniedError(this.name, "failed", { cause: error }));
    }
    // The machine retries a release until the lease has expired. The caller does not wait for that.
    if (kind === "release" && this.#state === "held" && this.#lease?.releasing) {
      if (++this.#failedReleases > (this.#store.quorum?.size ?? 1) / 2)
        this.event({ kind: "released", confirmed: false });
    }
    if (this.role.permit && kind === "acquire" && isPermanent(error)) return;
    const context = { lock: this.name, request: kind };
    this.#shared.errors.failed(error, context, this.#options.onError, this.#state === "waiting");
  }

  get #queue(): LocalQueue<LockRequest> | undefined {
    return this.role.permit ? undefined : this.#shared.queues.get(this.name);
  }

  #joinQueue(): void {
    if (this.role.permit) return this.start();
    const { queues } = this.#shared;
    const queue = queues.get(this.name) ?? new LocalQueue();
    queues.set(this.name, queue);
    if (this.role.mustWait && queue.head) this.role.mustWait();
    const ahead = this.#options.ifAvailable ? queue.head : undefined;
    if (!ahead || (ahead.#lease?.releasing && !queue.hasWaiters)) return queue.add(this);
    if (ahead.role.shared && this.role.shared) return queue.bypass(this);
    // An earlier request proves that the lock is taken only while the store answers and its lease is valid.
    if (ahead.#driver.lastError !== undefined || ahead.#hasExpired()) return queue.bypass(this);
    this.#resolve(null);
    this.#withdraw();
  }

  #hasExpired(): boolean {
    return this.#state === "held" && !this.#lease?.releasing && !this.#driver.held();
  }

  #acquired(token: Token): void {
    this.#stopWaiting();
    this.#state = "held";
    this.#shared.tokens.record(this.name, token);
    this.#lease = new HeldLease(this.name, token, this.#driver, this.#tokenWentBack);
    this.#resolve(this.#lease);
    if (this.role.shared || this.#store.waiting === "queue") this.#queue?.pass(this);
  }

  readonly #abort = () => {
    // A request that has not started is kept waiting by whatever keeps the first one waiting.
    const first = this.#state === "queued" ? (this.#queue?.head ?? this) : this;
    this.cancel(abortReason(this.#options.signal!, first.#driver.lastError));
  };

  /** Gives up before the grant. */
  #withdraw(): void {
    const started = this.#state === "waiting";
    this.#end();
    if (started) this.#driver.handle({ kind: "cancel" });
    else this.#driver.stop();
  }

  /** Cancels the attempt at the store. The next one gets a new driver, so that it need not wait for the clean-up. */
  #replaceDriver(): void {
    const driver = this.#driver;
    const cleanUp: Part = { lastError: undefined, cancel() {}, abandon: () => undefined, stop: () => driver.abandon() };
    this.#driver = this.#createDriver();
    this.#quorumWatch?.abort();
    this.#quorumWatch = undefined;
    this.#acquisition.add(cleanUp);
    driver.unref();
    driver.cancel({ event() {}, replied() {}, failed() {}, stopped: () => this.#acquisition.delete(cleanUp) });
  }

  #stopWaiting(): void {
    this.#unlisten?.();
    this.#quorumWatch?.abort();
    this.role.waited?.();
  }

  #end(): void {
    if (this.#state === "over") return;
    if (this.#state !== "held") this.#stopWaiting();
    this.#state = "over";
    this.#driver.unref();
    this.#shared.requests.delete(this);
    unwatchPage(this);
    this.#leaveQueue();
  }

  #leaveQueue(): void {
    const queue = this.#queue;
    queue?.remove(this);
    if (queue?.isEmpty) this.#shared.queues.delete(this.name);
  }
}
