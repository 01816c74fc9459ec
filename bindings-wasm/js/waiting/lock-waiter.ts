// One request for one name, as a member of its manager's queue. It follows the life of its page or HTTP request.
import type { ChurningMap } from "../base/churning.js";
import { LeaseLostError } from "../base/errors.js";
import type { HeldLease } from "../lease/held-lease.js";
import { LocalQueue, type Queued } from "./local-queue.js";
import type { RequestPlan } from "../lease/lock-request.js";
import type { Outcome, PartOptions } from "../lease/owner.js";
import { type PageWatcher, isPageLeft, unwatchPage, watchPage } from "../runtime/page.js";
import { Waiter } from "../pool/waiter.js";
import type { Role } from "../lease/role.js";
import type { Listed } from "../lease/shared.js";
import type { Micros, Token } from "../base/vocabulary.js";
import { Heartbeat, IN_WORKER } from "../runtime/workers.js";

export class LockWaiter extends Waiter<HeldLease> implements Listed, PageWatcher, Queued {
  readonly plan: RequestPlan;
  readonly races: boolean;
  lease: HeldLease | undefined;
  readonly #queues: ChurningMap<string, LocalQueue>;
  /** While its page is left, it is in no queue, neither here nor at the store. */
  #queue: LocalQueue | undefined;
  #heartbeat: Heartbeat | undefined;

  constructor(queues: ChurningMap<string, LocalQueue>, plan: RequestPlan, ttl: Micros, options: PartOptions) {
    const { shared, timing, role, protocol, isTry, identifies } = plan;
    const { grace, drift } = timing;
    const races = Boolean(role.takesTurns) && !isTry && protocol.store.waiting !== "queue";
    // In a Worker, timers and sockets end with their HTTP request.
    const sharesAttempts = races && !IN_WORKER;
    super({ shared, ttl, grace, drift, identifies, isReader: Boolean(role.shared), sharesAttempts }, options);

    this.plan = plan;
    this.races = races;
    this.#queues = queues;
  }

  get name(): string {
    return this.plan.name;
  }

  get role(): Role {
    return this.plan.role;
  }

  get token(): Token | undefined {
    return this.lease?.grantedToken;
  }

  get seemsCancelled(): boolean {
    return Boolean(this.#heartbeat?.isOverdue);
  }

  override get hasLeft(): boolean {
    return super.hasLeft || this.seemsCancelled || isPageLeft();
  }

  acquire(): Promise<HeldLease | null> {
    const result = this.begin(this.role.takesTurns ? this.name : undefined);
    this.plan.shared.requests.add(this);
    watchPage(this);
    if (IN_WORKER) this.#heartbeat = new Heartbeat(() => this.#checkQueue());

    if (!isPageLeft()) this.#join();
    return result;
  }

  override record(outcome: Outcome): void {
    // A turnstile affects only the order.
    if (this.role.hidden) return;

    // An entry with its own TTL says nothing about the caller's, and a reader is replaced here, where it keeps its place.
    const hidesLatency = this.role.timing !== undefined || this.role.takesTurns;
    super.record(hidesLatency ? { ...outcome, latency: undefined } : outcome);
  }

  /** Gives up whatever protects no work, which would otherwise block others for a TTL. */
  pageLeft(): void {
    if (!this.lease) this.#leaveQueue();
    else if (!this.options.owner.isComplete) this.lease.revoke(new LeaseLostError(this.name, "released"));
  }

  pageReturned(): void {
    if (!this.#queue) this.#join();
  }

  unlist(): void {
    this.plan.shared.requests.delete(this);
    this.plan.shared.nesting.waitEnded(this.name, this);
  }

  ended(): void {
    this.unlist();
    unwatchPage(this);
    this.#heartbeat?.stop();
  }

  protected get lastError(): unknown {
    return this.#queue?.lastErrorOf(this);
  }

  protected get hasOutcome(): boolean {
    return Boolean(this.#queue?.hasOutcome);
  }

  protected leave(reason: unknown): void {
    this.ended();
    this.#leaveQueue(reason);
  }

  #join(): void {
    this.#queue = this.#queues.get(this.name) ?? new LocalQueue(this.#queues, this.name);
    this.#queue.add(this);
  }

  #leaveQueue(reason?: unknown): void {
    const queue = this.#queue;
    this.#queue = undefined;
    queue?.remove(this, reason);
  }

  /** Lets the queue pass cancelled requests. If it has passed this one, which was only late, that starts again. */
  #checkQueue(): void {
    if (this.#queue?.has(this)) return this.#queue.advance();

    this.plan.shared.requests.add(this);
    if (this.lease) return;
    this.#leaveQueue();
    this.#join();
  }
}
