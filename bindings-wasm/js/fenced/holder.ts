// A lease as its fenced calls see it: their queue, which transactions are open, and how many have committed.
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
import { READER, about } from "./errors.js";
import type { LeaseTransactions } from "../lease/hook.js";
import { FencedQueue } from "./queue.js";
import { waitUntil } from "./wait.js";

const DEFAULT_TIMEOUT_IN_TTLS = 2;

/** @internal */
export class Holder implements Caller, LeaseTransactions {
  readonly queue = new FencedQueue();
  readonly installed = new WeakSet<object>();
  readonly members: readonly Parts[];
  readonly #lease: HeldLease | LeaseGroup;
  readonly #parts: readonly HeldLease[];
  /** The lease's errors, each with its message before the figures were added. */
  readonly #errors = new Map<LeaseLostError, string>();
  /** The transactions whose blocks have begun, and that have not ended. On several databases, they can be nested. */
  #open = 0;
  #committed = 0;
  #hasUnknownCommit = false;
  #membersByName: Map<string, Parts> | undefined;
  #lastEnded: (() => void) | undefined;
  #closing: Promise<void> | undefined;
  #closedError: LeaseLostError | undefined;
  /** Set once the lease's request has ended, whose error must not change afterwards. */
  #isFinal = false;

  /** Returns the one that all calls of `lease` share. */
  static of(lease: HeldLease | LeaseGroup): Holder {
    return (lease.transactions as Holder | undefined) ?? new Holder(lease);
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
    this.#lease.check();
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
    this.#open++;
    this.#updateErrors();
  }

  transactionEnded(state: CommitState): void {
    if (this.#isFinal) return;

    this.#open--;
    if (state === "committed") this.#committed++;
    if (state === "unknown") this.#hasUnknownCommit = true;
    this.#updateErrors();

    if (this.#open === 0) this.#lastEnded?.();
  }

  describe(error: LeaseLostError): void {
    if (!this.#errors.has(error)) this.#errors.set(error, error.message);
    this.#update(error);
  }

  async close(failure?: unknown): Promise<void> {
    await (this.#closing ??= this.#awaitOpen());
    this.#isFinal = true;
    if (this.#open === 0) return;

    // Only an error of the lease says that a transaction may still commit.
    if (this.#errors.has(failure as LeaseLostError)) throw failure;
    const error = this.endError();
    if (failure !== undefined) error.cause ??= failure;
    throw error;
  }

  /** Returns why the lease has ended. Call it only if it has, or its time limit has passed. */
  endError(): LeaseLostError {
    try {
      this.#lease.check();
    } catch (error) {
      return error as LeaseLostError;
    }
    throw new Error("the lease is held beyond its time limit");
  }

  /** Resolves once `event` has settled, or at `atMost`. That limit also applies after a loss. */
  untilLimit(event: Promise<unknown>): Promise<void> {
    return waitUntil(Math.min(...this.#parts.map(({ limitEnd }) => limitEnd)), event);
  }

  #updateErrors(): void {
    for (const error of this.#errors.keys()) this.#update(error);
  }

  /** A transaction that is open may still commit, so its outcome counts as unknown. */
  #update(error: LeaseLostError): void {
    const commitUnknown = this.#hasUnknownCommit || this.#open > 0;
    addFigures(error, this.#errors.get(error)!, this.#committed, commitUnknown);
  }

  async #awaitOpen(): Promise<void> {
    if (this.#open === 0) return;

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

function addFigures(error: LeaseLostError, plainMessage: string, committed: number, commitUnknown: boolean): void {
  const noun = committed === 1 ? "transaction" : "transactions";
  const doubt = commitUnknown ? ", and the outcome of another is unknown" : "";
  const message = `${plainMessage}; ${committed} fenced ${noun} committed${doubt}`;

  // Loggers print the stack, which begins with a copy of the message.
  const stack = error.stack?.replace(error.message, () => message);
  for (const [key, value] of Object.entries({ committed, commitUnknown, message, stack })) {
    // Unlike an assignment, this does not throw if the application has frozen the error.
    Reflect.set(error, key, value);
  }
}
