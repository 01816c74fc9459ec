// One lease at the store, from its first request to its end.
import { clock } from "../runtime/clock.js";
import { Driver, type DriverEvent, type Listener, type Timing } from "./driver.js";
import { entropy } from "../runtime/entropy.js";
import { AccessDenied, LeaseDeniedError, LeaseLostError, isPermanent } from "../base/errors.js";
import { HeldLease, type TokenWentBack } from "./held-lease.js";
import { noteHolder } from "./long-waits.js";
import type { Failure, Outcome, Owner, Part } from "./owner.js";
import type { AnyReply, AnyRequest, Protocol } from "../wasm/protocol.js";
import type { Role, TurnstileHolder } from "./role.js";
import type { Shared } from "./shared.js";
import { type HolderRecord, type Store, holdersOf } from "../base/store.js";
import type { Instant, Nonce, Token } from "../base/vocabulary.js";
import { IN_WORKER } from "../runtime/workers.js";

/** A store that has never given a valid reply is given up after this many malformed ones. */
const MAX_MALFORMED = 3;

/** How long the caller waits for the retry of a release in a Worker, in ms. The first is sent within 750 ms. */
const RETRY_WAIT = 1_000;

const workingStores = new WeakSet<Store>();

/** What is requested. */
export interface RequestPlan {
  readonly shared: Shared;
  readonly protocol: Protocol;
  readonly name: string;
  readonly role: Role;
  readonly timing: Timing;
  readonly isTry: boolean;
  /** Whether its holder is recorded at the first renewal. */
  readonly identifies: boolean;
}

/** Unless it is withdrawn, a wait ends with one call of `granted`, `busy` or `denied`. */
export interface RequestListener {
  record(outcome: Outcome): void;
  report(failure: Failure): void;
  /** It has an entry in the store's queue. */
  enqueued(): void;
  granted(lease: HeldLease): void;
  busy(): void;
  denied(error: unknown): void;
  /** The release has ended. `leaseEnded` follows. */
  released(driver: Driver): void;
  leaseEnded(): void;
  cleanedUp(): void;
}

export class LockRequest implements Listener, Part {
  readonly #plan: RequestPlan;
  readonly #owner: Owner;
  readonly #listener: RequestListener;
  readonly #driver: Driver;
  readonly #turnstile: TurnstileHolder | undefined;
  #state: "waiting" | "held" | "over" = "waiting";
  #lease: HeldLease | undefined;
  #tokenWentBack: TokenWentBack | undefined;
  #quorumWatch: AbortController | undefined;
  #grantedAt: Instant = 0;
  /** That of the latest renewal. */
  #nonce: Nonce = 0n;
  #holderRecord: HolderRecord | undefined;
  #malformedReplies = 0;
  #failedReleases = 0;
  #retryWait: ReturnType<typeof setTimeout> | undefined;
  /** Either the failed release was executed after all, or the lease had been lost. */
  #retryFoundGone = false;

  constructor(plan: RequestPlan, owner: Owner, listener: RequestListener) {
    this.#plan = plan;
    this.#owner = owner;
    this.#listener = listener;
    this.#driver = new Driver(plan.protocol, plan.name, plan.timing, this);
    this.#turnstile = plan.role.turnstileFor?.(owner);
  }

  /** Only a valid lease proves that the lock is taken, and only while the store answers (L16). */
  get provesLockHeld(): boolean {
    return this.#state === "held" && this.#driver.lastError === undefined && this.#driver.held() !== undefined;
  }

  start(): void {
    const { shared, name, isTry } = this.#plan;
    this.#owner.add(this);

    const seen = shared.tokens.highest(name);
    if (seen !== undefined) this.#driver.remember(seen);
    this.#driver.handle({ kind: "acquire", entropy: entropy(), wait: { kind: isTry ? "once" : "forever" } });
  }

  /** Says that the lock may have become free. */
  hint(): void {
    if (this.#state === "waiting") this.#driver.hint();
  }

  /** Gives up before the grant. */
  withdraw(): void {
    if (this.#state !== "waiting") return;
    this.#end();
    this.#driver.handle({ kind: "cancel" });
  }

  abandon(): HeldLease[] {
    if (this.#state !== "held" || this.#lease!.releasing) return [];
    this.#end();
    this.#driver.abandon();
    return [this.#lease!];
  }

  stop(): void {
    this.#driver.abandon();
    if (this.#state === "held") this.event({ kind: "released", confirmed: false });
  }

  restartTimers(): void {
    this.#driver.restartTimer();
  }

  stopped(): void {
    this.#owner.delete(this);
  }

  event(event: DriverEvent): void {
    const { name } = this.#plan;
    switch (event.kind) {
      case "tokenWentBack":
        this.#tokenWentBack = { seen: event.seen, got: event.got };
        return;
      case "acquired":
        return this.#acquired(event.token);
      case "denied":
        if (this.#state === "over") return;
        this.#end();
        if (event.reason.kind === "busy") return this.#listener.busy();
        return this.#listener.denied(new LeaseDeniedError(name, event.reason.kind, { cause: this.#driver.lastError }));
      case "lost":
        if (!this.#lease) this.#giveUp(new LeaseLostError(name, event.reason, { cause: this.#driver.lastError }));
        this.#end();
        break;
      case "released":
        // After failures, the caller may have stopped waiting for this release.
        if (this.#state !== "held") break;
        if (this.#driver.releaseFoundGone()) return this.event({ kind: "lost", reason: "gone" });
        if (this.#retryFoundGone) event = { kind: "released", confirmed: false };
        this.#listener.released(this.#driver);
        this.#end();
        break;
      case "closed":
        return this.#listener.cleanedUp();
    }
    this.#lease?.notify(event);
  }

  sent(request: AnyRequest): void {
    if (request.kind === "renew") this.#nonce = request.nonce;
    // The deletion follows the release at once, because the caller may close its client when that has ended.
    if (request.kind === "release" && this.#lease?.releasing) this.#endHolderRecord();
  }

  replied(reply: AnyReply): void {
    const { shared, timing, role } = this.#plan;
    shared.errors.succeeded();
    this.#recordOutcome(reply.kind === "busy");

    // No request can be nested in a lease that its caller does not have yet.
    if (reply.kind === "renewed" && this.#state === "held" && this.#owner.isComplete) {
      shared.nesting.renewed(this.#callersName, timing.term ?? reply.term);
    }
    if (reply.kind === "renewed") this.#recordHolder();
    if (reply.kind === "gone" && this.#retryWait) this.#retryFoundGone = true;
    if (this.#state !== "waiting") return;

    workingStores.add(this.#driver.store);
    const holder = reply.kind === "busy" && "holder" in reply ? reply.holder : undefined;
    if (role.takesTurns) noteHolder(shared.store, this.#plan.name, holder);
    if (reply.kind === "enqueued") {
      this.#listener.enqueued();
      role.mustWait?.();
    } else if (reply.kind === "busy") {
      role.mustWait?.();
      this.#turnstile?.busy(holder);
      this.#watchQuorum();
    }
  }

  failed(error: unknown, { kind }: AnyRequest, malformed: boolean): void {
    const { name, role } = this.#plan;
    if (malformed && !workingStores.has(this.#driver.store)) this.#malformedReplies++;

    const isRefused = error instanceof AccessDenied || (isPermanent(error) && this.#driver.isRefusedByMajority);
    // Without a watch, the waiter still polls.
    const isDenied = isRefused && kind !== "release" && kind !== "watch";
    if (isDenied || this.#malformedReplies === MAX_MALFORMED) {
      this.#giveUp(new LeaseDeniedError(name, "failed", { cause: error }));
    }

    const isWaiting = this.#state === "waiting";
    this.#recordOutcome(true);
    if (kind === "release") this.#releaseFailed(error);

    const hasAnotherWay = role.permit && kind === "acquire" && isPermanent(error);
    if (hasAnotherWay) return;
    this.#listener.report({ error, context: { lock: name, request: kind }, isWaiting, reached: new Set() });
  }

  get #callersName(): string {
    return this.#plan.role.semaphore ?? this.#plan.name;
  }

  #recordOutcome(isBusyOrFailed: boolean): void {
    if (this.#state === "over") return;

    const { lastError, lastDuration, isTimingOut } = this.#driver;
    const isWaiting = this.#state === "waiting";
    const latency = isWaiting ? { duration: lastDuration, timedOut: isTimingOut } : undefined;
    this.#listener.record({ error: lastError, isBlocked: isWaiting && isBusyOrFailed, latency });
  }

  /** If the process has too many records, the next renewal tries again. */
  #recordHolder(): void {
    if (this.#plan.identifies && this.#state === "held" && !this.#lease!.releasing) {
      this.#holderRecord ??= this.#startHolderRecord();
      this.#holderRecord?.renewed();
    }
  }

  #startHolderRecord(): HolderRecord | undefined {
    const { shared, name, role } = this.#plan;
    const token = this.#lease!.grantedToken;
    const grants = [{ name, nonce: this.#nonce, token }];
    if (role.permit) grants.push(role.permit.slotOf(token));

    const isFailing = () => this.#driver.lastError !== undefined;
    return holdersOf(shared.store)?.record?.({ grants, grantedAt: this.#grantedAt, owner: this.#owner, isFailing });
  }

  #endHolderRecord(): void {
    this.#holderRecord?.end();
    this.#holderRecord = undefined;
  }

  #watchQuorum(): void {
    const { quorum } = this.#driver.store;
    if (this.#plan.isTry || !quorum?.watch || this.#quorumWatch) return;

    this.#quorumWatch = new AbortController();
    quorum.watch(this.#plan.name, this.#driver.hint, this.#quorumWatch.signal);
  }

  /**
   * The machine retries a release until the lease has expired. The caller does not wait for that, except briefly in a
   * Worker, where the retries end with its HTTP request.
   */
  #releaseFailed(error: unknown): void {
    if (this.#state !== "held" || !this.#lease!.releasing) return;

    this.#failedReleases++;
    const nodes = this.#driver.store.quorum?.size ?? 1;
    if (this.#failedReleases <= nodes / 2) return;

    const isRefused = nodes === 1 ? isPermanent(error) : this.#driver.isRefusedByMajority;
    const giveUp = () => this.event({ kind: "released", confirmed: false });
    if (IN_WORKER && !isRefused) this.#retryWait ??= setTimeout(giveUp, RETRY_WAIT);
    else giveUp();
  }

  #acquired(token: Token): void {
    const { shared, name } = this.#plan;
    const turnstileReleased = this.#stopWaiting();
    this.#state = "held";
    this.#grantedAt = clock.now();

    shared.tokens.record(name, token);
    shared.nesting.granted(this.#callersName);
    this.#lease = new HeldLease(name, token, this.#driver, shared, this.#tokenWentBack);
    if (IN_WORKER) this.#lease.turnstileReleased = turnstileReleased;
    this.#listener.granted(this.#lease);
  }

  #giveUp(error: unknown): void {
    if (this.#state !== "waiting") return;
    this.withdraw();
    this.#listener.denied(error);
  }

  #stopWaiting(): Promise<unknown> | undefined {
    this.#quorumWatch?.abort();
    return this.#turnstile?.waited();
  }

  #end(): void {
    const previous = this.#state;
    this.#state = "over";
    this.#driver.unref();
    if (this.#retryWait) clearTimeout(this.#retryWait);
    this.#endHolderRecord();

    if (previous === "waiting") void this.#stopWaiting();
    if (previous === "held") this.#listener.leaseEnded();
  }
}
