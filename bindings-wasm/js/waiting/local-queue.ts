// Orders the requests that one manager makes for one name. They wait in a pool, whose width is none behind a local
// writer, one for a writer, and the adjacent readers for as long as the store admits readers.
//
// If the store has a queue, every waiter needs its own entry there, and the next asks once the first has one. A request
// with `ifAvailable`, a try, does not wait in the pool.
import type { ChurningMap } from "../base/churning.js";
import { Alarm } from "../runtime/alarm.js";
import type { Driver } from "../lease/driver.js";
import { outlastingFailoverIf } from "../lease/failover.js";
import type { HeldLease } from "../lease/held-lease.js";
import { LockRequest, type RequestListener, type RequestPlan } from "../lease/lock-request.js";
import type { Outcome } from "../lease/owner.js";
import { PauseForOthers } from "./pause-for-others.js";
import type { Attempt } from "../pool/attempt.js";
import { Pool, type PoolUser } from "../pool/pool.js";
import type { Waiter } from "../pool/waiter.js";
import { CAN_WAKE, IN_WORKER } from "../runtime/workers.js";

/** How many more readers may ask at once after each that is granted. It bounds the requests that a refusal wastes. */
const READERS_PER_GRANT = 16;

/** A request in the queue, from its call until its lease has ended. */
export interface Queued extends Waiter<HeldLease> {
  readonly plan: RequestPlan;
  /** Whether it waits for a lock or a shared hold, in a race with other processes. */
  readonly races: boolean;
  /** Whether a Worker's runtime seems to have cancelled it. */
  readonly seemsCancelled: boolean;
  lease: HeldLease | undefined;
  /** Removes it from `query()`. */
  unlist(): void;
  /** It neither waits nor holds any more. */
  ended(): void;
}

export class LocalQueue implements PoolUser<Queued> {
  /** The latest request that is no reader. Readers are adjacent if they find the same one here. */
  lastWriter: Queued | undefined;
  readonly #queues: ChurningMap<string, LocalQueue>;
  readonly #name: string;
  readonly #pool = new Pool<Queued>(this);
  readonly #pause = new PauseForOthers();
  readonly #members = new Set<Queued>();
  /** Those that keep the pool from asking: a writer that holds the lock, and a try that found no waiter ahead. */
  readonly #blockers = new Set<Queued>();
  /** Those that got an entry in the store's queue, until they end. */
  readonly #enqueued = new Set<Queued>();
  /** The tries that await the outcome of an earlier request. */
  readonly #deferredTries = new Set<Queued>();
  /** The requests that wait at the store or hold the lock, oldest first. */
  readonly #requests = new Map<Attempt<Queued>, LockRequest>();
  #readerWidth = 1;

  /** The queue is in `queues` until it is empty. */
  constructor(queues: ChurningMap<string, LocalQueue>, name: string) {
    this.#queues = queues;
    this.#name = name;
    queues.set(name, this);
  }

  get hasOutcome(): boolean {
    return this.#pool.hasOutcome;
  }

  has(waiter: Queued): boolean {
    return this.#members.has(waiter);
  }

  lastErrorOf(waiter: Queued): unknown {
    return this.#pool.lastErrorOf(waiter);
  }

  add(waiter: Queued): void {
    this.#members.add(waiter);
    if (!waiter.settings.isReader) this.lastWriter = waiter;
    if (IN_WORKER) this.advance();
    if (this.#head) waiter.plan.role.mustWait?.();

    if (waiter.plan.isTry) this.#addTry(waiter);
    else if (CAN_WAKE) this.#pool.add(waiter);
    else this.#pool.addSeparately(waiter);
  }

  /** Removes a waiter that gives up. */
  remove(waiter: Queued, reason?: unknown): void {
    this.#delete(waiter);
    this.#pool.remove(waiter, reason);
    this.advance();
  }

  /** Starts whatever is not held back any more. */
  advance(): void {
    for (const blocker of this.#blockers) {
      if (blocker.seemsCancelled) this.forget(blocker);
    }
    if (IN_WORKER) this.#forgetCancelledRequests();
    this.#pool.adjust();

    const head = this.#head;
    if (!head) this.#resumeTries();
    else if (this.#deferredTries.has(head)) this.#resumeTry(head);

    if (this.#members.size === 0 && this.#queues.get(this.#name) === this) this.#queues.delete(this.#name);
  }

  width(waiter: Queued): number {
    const { settings } = waiter;
    if (this.#blockers.size > 0 || this.#wouldPassQueuedWriter(waiter)) return 0;
    return settings.isReader && settings.sharesAttempts ? this.#readerWidth : 1;
  }

  run(attempt: Attempt<Queued>): void {
    const pauseEnd = attempt.waiter.races ? this.#pause.end : undefined;
    if (pauseEnd === undefined) return this.#ask(attempt);

    const alarm = new Alarm(() => this.run(attempt));
    alarm.set(pauseEnd);
    attempt.onCancel = () => alarm.clear();
    this.#resumeTries();
  }

  /** Any clean-up at the store is left to the waiter's own HTTP request, in case that still runs. */
  forget(waiter: Queued): void {
    if (!waiter.seemsCancelled) return;

    this.#delete(waiter);
    waiter.unlist();
    this.#pool.dropSeparate(waiter);
    for (const attempt of this.#requests.keys()) {
      if (attempt.waiter === waiter) this.#requests.delete(attempt);
    }
  }

  /** If only writers have entries in the store's queue, that does not keep a later reader behind them. */
  #wouldPassQueuedWriter({ settings, plan }: Queued): boolean {
    return settings.isReader && this.#enqueued.size > 0 && plan.protocol.store.waiting !== "queue";
  }

  /** Requests in a store's queue hold back nobody here, so nothing else would notice that they were cancelled. */
  #forgetCancelledRequests(): void {
    for (const { waiter } of this.#requests.keys()) {
      if (waiter.seemsCancelled) this.forget(waiter);
      // Those behind a live waiter are checked when it is served, so that this stays cheap in a long queue.
      else if (!waiter.lease) return;
    }
  }

  /** The first request that holds back later ones. */
  get #head(): Queued | undefined {
    return this.#blockers.values().next().value ?? this.#pool.firstWaiter;
  }

  /** A try must not race an earlier request that is about to get the lock. */
  #addTry(waiter: Queued): void {
    const head = this.#head;
    const followsLastRelease = head?.lease?.releasing && this.#blockers.size === 1 && this.#pool.size === 0;
    if (!head || followsLastRelease) this.#blockers.add(waiter);

    if (CAN_WAKE && head && excludes(head, waiter) && this.#isUndecided(head)) this.#deferredTries.add(waiter);
    else this.#startTry(waiter);
  }

  #isUndecided(head: Queued): boolean {
    if (head.lease) return head.lease.releasing;

    const attempt = this.#pool.attemptOf(head) ?? this.#pool.oldestAttempt;
    return !attempt?.lastOutcome && this.#pause.end === undefined;
  }

  #resumeTries(): void {
    for (const waiter of this.#deferredTries) this.#resumeTry(waiter);
  }

  #resumeTry(waiter: Queued): void {
    this.#deferredTries.delete(waiter);
    waiter.context.run(() => {
      if (this.has(waiter)) this.#startTry(waiter);
    });
  }

  /** A reader may join other readers, unless a writer is ahead of it. */
  #startTry(waiter: Queued): void {
    const head = this.#head;
    const isBehindRival = head && head !== waiter && excludes(head, waiter);
    const isHeldLocally = isBehindRival && [...this.#requests.values()].some((request) => request.provesLockHeld);
    if (!isHeldLocally) return this.#pool.addSeparately(waiter);

    waiter.resolve(null);
    this.#end(waiter);
  }

  #ask(attempt: Attempt<Queued>): void {
    const { plan } = attempt.waiter;
    const canBeAborted = () => attempt.waiter.options.signal !== undefined;
    const protocol = plan.isTry ? plan.protocol : outlastingFailoverIf(canBeAborted, plan.protocol);

    try {
      const request = new LockRequest({ ...plan, protocol }, attempt, this.#listenerOf(attempt));
      this.#requests.set(attempt, request);
      // V8 would put a function that is assigned where it is written into the old generation, and the lease with it.
      const withdraw = () => this.#withdraw(attempt, request);
      attempt.onCancel = withdraw;
      request.start();
    } catch (error) {
      this.#refuse(attempt, (waiter) => waiter.reject(error));
    }
  }

  #withdraw(attempt: Attempt<Queued>, request: LockRequest): void {
    this.#requests.delete(attempt);
    request.withdraw();
    // The tries would otherwise wait for as long as one attempt after another is given up.
    this.#resumeTries();
  }

  #listenerOf(attempt: Attempt<Queued>): RequestListener {
    return {
      record: (outcome) => this.#record(attempt, outcome),
      report: (failure) => attempt.report(failure),
      enqueued: () => this.#entryAdded(attempt),
      granted: (lease) => this.#granted(attempt, lease),
      busy: () => this.#refuse(attempt, (waiter) => waiter.resolve(null)),
      denied: (error) => this.#refuse(attempt, (waiter) => waiter.reject(error)),
      released: (driver) => this.#released(attempt.waiter, driver),
      leaseEnded: () => this.#leaseEnded(attempt),
      cleanedUp: () => this.#cleanedUp(),
    };
  }

  #record(attempt: Attempt<Queued>, outcome: Outcome): void {
    const { settings, plan, isWaiting } = attempt.waiter;

    // The refusal of one node does not show that another process holds the lock.
    const isRefused = outcome.isBlocked && outcome.error === undefined && !plan.protocol.store.quorum;
    if (isRefused && attempt.waiter.races) this.#pause.refused();

    // While the store keeps readers out, one attempt waits there for all of them.
    const isBlockedReader = outcome.isBlocked && settings.isReader && settings.sharesAttempts;
    if (isBlockedReader) this.#readerWidth = 1;
    if (isBlockedReader && attempt !== this.#pool.oldestAttempt) return this.#pool.cancel(attempt);

    attempt.record(outcome);
    // A TTL that is too short for the link must not block the waiters.
    if (plan.isTry && outcome.latency?.timedOut) this.#letOthersPass(attempt);
    if (isWaiting) this.#resumeTries();
  }

  #entryAdded(attempt: Attempt<Queued>): void {
    if (this.has(attempt.waiter)) this.#enqueued.add(attempt.waiter);
    this.#letOthersPass(attempt);
  }

  #letOthersPass(attempt: Attempt<Queued>): void {
    this.#pool.separate(attempt);
    this.#blockers.delete(attempt.waiter);
    this.advance();
  }

  #granted(attempt: Attempt<Queued>, lease: HeldLease): void {
    // In a Worker, a cancellation takes a moment to reach the request.
    if (attempt.isCancelled) return void lease.release();

    const holder = this.#pool.finish(attempt);
    holder.lease = lease;
    holder.resolve(lease);

    const { isReader } = holder.settings;
    if (isReader) this.#readerWidth += READERS_PER_GRANT;
    if (holder.races) this.#pause.granted();

    if (isReader || lease.store.waiting === "queue") this.#blockers.delete(holder);
    else if (!holder.plan.isTry) this.#blockers.add(holder);
    this.advance();
  }

  /** Ends an attempt without a grant, and with it one wait. */
  #refuse(attempt: Attempt<Queued>, settle: (waiter: Queued) => void): void {
    this.#requests.delete(attempt);
    if (attempt.isCancelled) return;

    const waiter = this.#pool.finish(attempt);
    settle(waiter);
    this.#end(waiter);
  }

  #released(holder: Queued, driver: Driver): void {
    if (this.#blockers.has(holder) && this.#pool.size > 0) this.#pause.released(driver);
  }

  #leaseEnded(attempt: Attempt<Queued>): void {
    this.#requests.delete(attempt);
    if (!attempt.isCancelled) this.#end(attempt.waiter);
  }

  /** A clean-up may have freed the lock after the next request, perhaps of a later queue, found it busy. */
  #cleanedUp(): void {
    const queue = this.#queues.get(this.#name);
    if (!queue || IN_WORKER) return;

    const [oldest] = queue.#requests.values();
    oldest?.hint();
  }

  #end(waiter: Queued): void {
    this.#delete(waiter);
    waiter.ended();
    this.advance();
  }

  #delete(waiter: Queued): void {
    this.#members.delete(waiter);
    this.#blockers.delete(waiter);
    this.#enqueued.delete(waiter);
    this.#deferredTries.delete(waiter);
  }
}

function excludes(one: Queued, other: Queued): boolean {
  return !one.settings.isReader || !other.settings.isReader;
}
