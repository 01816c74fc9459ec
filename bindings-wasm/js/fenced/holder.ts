// A lease as its fenced calls see it: their queue, their tally, and whether a further block may begin.
import { derivedName } from "../wasm/access.js";
import { LeaseLostError } from "../base/errors.js";
import type { FenceOffer } from "../generated/types.js";
import { type HeldLease, deferred } from "../lease/held-lease.js";
import { type LeaseGroup, type Parts, leasesOf } from "../lease/lease-group.js";
import { compareUtf8 } from "../sharing/members.js";
import type { Store } from "../base/store.js";
import { warnEachTime } from "../stores/self-check.js";
import type { Micros } from "../base/vocabulary.js";
import type { Caller, CommitState } from "./caller.js";
import { READER, about, messageOf } from "./errors.js";
import type { LeaseTransactions } from "../lease/hook.js";
import { FencedQueue } from "./queue.js";
import { Tally } from "./tally.js";
import { waitUntil } from "./wait.js";

const DEFAULT_TIMEOUT_IN_TTLS = 2;

/** @internal */
export class Holder implements Caller, LeaseTransactions {
  readonly queue = new FencedQueue();
  readonly installed = new WeakSet<object>();
  readonly members: readonly Parts[];
  readonly #lease: HeldLease | LeaseGroup;
  readonly #parts: readonly HeldLease[];
  readonly #tally = new Tally();
  #membersByName: Map<string, Parts> | undefined;
  #lastEnded: (() => void) | undefined;
  #closing: Promise<void> | undefined;
  #closedError: LeaseLostError | undefined;

  /** Counts a call, and returns the holder that all calls of `lease` share. */
  static forCall(lease: HeldLease | LeaseGroup): Holder {
    const holder = (lease.transactions as Holder | undefined) ?? new Holder(lease);
    holder.#tally.called();
    return holder;
  }

  private constructor(lease: HeldLease | LeaseGroup) {
    this.#lease = lease;
    // A group may be from another copy of the package.
    this.members = "members" in lease ? lease.members : [{ name: lease.name, exclusive: lease }];
    this.#parts = leasesOf(this.members);

    for (const one of [lease, ...this.#parts]) {
      // It is not enumerable, because it refers back to the lease.
      Object.defineProperty(one, "transactions", { value: this });
    }
    for (const error of this.#parts.flatMap(({ errors }) => errors)) {
      if (error) this.describe(error);
    }
  }

  /** Throws a `TypeError` if the lease includes a reader. */
  get claims(): FenceOffer[] {
    return this.members.map(toClaim).toSorted((a, b) => compareUtf8(a.resource, b.resource));
  }

  get defaultTimeout(): Micros {
    const ttls = this.members.map(({ exclusive, shared }) => (exclusive ?? shared)!.ttl);
    return Math.max(...ttls) * DEFAULT_TIMEOUT_IN_TTLS;
  }

  /** The store of the lease's manager. */
  get store(): Store {
    return this.#parts[0]!.shared.store;
  }

  member(name: string): Parts | undefined {
    this.#membersByName ??= new Map(this.members.map((member) => [member.name, member]));
    return this.#membersByName.get(name);
  }

  check(): void {
    this.#lease.throwUnlessHeld();
    if (!this.#closing) return;

    this.#closedError ??= new LeaseLostError(this.members[0]!.name, "released");
    this.describe(this.#closedError);
    throw this.#closedError;
  }

  warn(message: string): void {
    try {
      warnEachTime(this.#parts[0]!.shared.defaults, message);
    } catch (mistake) {
      // A commit must not become an error because of it.
      console.error("tenure: onWarning threw", mistake);
    }
  }

  blockBegan(): void {
    this.#tally.began();
  }

  transactionEnded(state: CommitState): void {
    this.#tally.ended(state);
    if (!this.#tally.hasOpen) this.#lastEnded?.();
  }

  describe(error: LeaseLostError): void {
    this.#tally.showIn(error);
  }

  excuse(error: unknown): boolean {
    const isLimited = "period" in this.#lease || this.#parts.some(({ hasTimeLimit }) => hasTimeLimit);
    if (isLimited || !this.#tally.hasOnlyCommits || !this.#tally.isShownBy(error)) return false;

    this.warn(about(this.members[0]!.name, `the fenced transactions have committed, but ${messageOf(error)}`));
    return true;
  }

  async close(failure?: unknown): Promise<void> {
    await (this.#closing ??= this.#awaitOpen());
    // The lease's request has ended, and its error must not change afterwards.
    this.#tally.finish();
    if (!this.#tally.hasOpen) return;

    // Only an error of the lease says that a transaction may still commit.
    if (this.#tally.isShownBy(failure)) throw failure;
    const error = this.endError();
    if (failure !== undefined) error.cause ??= failure;
    throw error;
  }

  /** Returns why the lease has ended. Call it only if it has, or its time limit has passed. */
  endError(): LeaseLostError {
    try {
      this.#lease.throwUnlessHeld();
    } catch (error) {
      return error as LeaseLostError;
    }
    throw new Error("the lease is held beyond its time limit");
  }

  /** Resolves once `event` has settled, or at `atMost`. That limit also applies after a loss. */
  untilLimit(event: Promise<unknown>): Promise<void> {
    return waitUntil(Math.min(...this.#parts.map(({ limitEnd }) => limitEnd)), event);
  }

  async #awaitOpen(): Promise<void> {
    if (!this.#tally.hasOpen) return;

    const lastEnded = deferred<void>();
    this.#lastEnded = lastEnded.resolve;
    await this.untilLimit(lastEnded.promise);
  }
}

function toClaim({ name, exclusive, slot, slotToken }: Parts): FenceOffer {
  const token = exclusive?.grantedToken ?? slotToken;
  if (token === undefined) throw new TypeError(about(name, READER));
  return { resource: slot === undefined ? name : derivedName(name, { kind: "slot", number: slot }), token };
}
