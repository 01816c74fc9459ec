/// <reference lib="esnext.disposable" preserve="true" />
// The leases of readers, permits and multi-locks. Each is made of one or more ordinary leases.
import { instanceTag } from "../base/instance-tag.js";
import { whenAborted } from "../base/abort.js";
import { printable } from "../base/errors.js";
import type { ReadToken } from "../wasm/fence.js";
import { type LeaseTransactions, fencedMethods } from "./hook.js";
import type { FencedBlock, FencedOptions } from "./types.js";
import type { HeldLease } from "./held-lease.js";
import { leaveScope } from "./scope.js";
import type { Token } from "../base/vocabulary.js";

/** The leases that hold one name. @internal */
export interface Parts {
  readonly name: string;
  /** The lock, or a permit's slot. */
  exclusive?: HeldLease;
  shared?: HeldLease;
  slot?: number;
  /** Set instead of `exclusive` if `shared` covers the slot. */
  slotToken?: Token | undefined;
}

/** Leases that are valid only while all of them are. */
export abstract class LeaseGroup implements AsyncDisposable {
  /** @internal */
  declare readonly transactions?: LeaseTransactions;
  readonly #members: readonly Parts[];
  readonly #leases: readonly HeldLease[];
  #signal: AbortSignal | undefined;
  #lost: Promise<never> | undefined;
  #isReliedOn = false;

  /** @internal */
  constructor(members: readonly Parts[]) {
    this.#members = members;
    this.#leases = leasesOf(members);
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "LeaseGroup");
  }

  /** Aborts when the protected work must stop, as `HeldLease.signal` does. */
  get signal(): AbortSignal {
    // Reading a lease's signal checks its clock.
    const signals = this.#leases.map((lease) => lease.signal);
    if (this.#signal) return this.#signal;
    const controller = new AbortController();
    for (const signal of signals) forwardAbort(signal, controller);
    return (this.#signal = controller.signal);
  }

  /** Throws `LeaseLostError` unless everything is held right now. */
  check(): void {
    this.#isReliedOn = true;
    this.throwUnlessHeld();
  }

  /** @internal */
  throwUnlessHeld(): void {
    for (const lease of this.#leases) lease.throwUnlessHeld();
  }

  /** Like `HeldLease.fenced`, with the fence of every name. That of a permit is its slot's. It refuses a reader. */
  fenced<Database extends object, T>(database: Database, block: FencedBlock<Database, T>): Promise<T>;
  fenced<Database extends object, T>(
    database: Database,
    options: FencedOptions,
    block: FencedBlock<Database, T>,
  ): Promise<T>;
  fenced(...args: unknown[]): Promise<unknown> {
    return fencedMethods().ofLease(this, args);
  }

  /** Returns a promise that rejects with `LeaseLostError` when anything is lost, and never resolves. */
  lost(): Promise<never> {
    this.#lost ??= Promise.race(this.#leases.map((lease) => lease.lost()));
    this.#lost.catch(() => {});
    return this.#lost;
  }

  /** Releases everything. Resolves to whether the store confirmed it all. */
  async release(): Promise<boolean> {
    this.#isReliedOn = true;
    return (await Promise.all(this.#leases.map((lease) => lease.release()))).every(Boolean);
  }

  /** Releases everything. Like the disposal of a `HeldLease`, it rejects with `LeaseLostError` if anything was lost. */
  [Symbol.asyncDispose](): Promise<void> {
    return leaveScope(this);
  }

  /** @internal */
  get members(): readonly Parts[] {
    return this.#members;
  }

  /** Whether its state has been asked for, so that its holder must learn of a loss. @internal */
  get isReliedOn(): boolean {
    return this.#isReliedOn || this.#signal !== undefined || this.#lost !== undefined;
  }

  /** Resolves when each lease is lost, or its release has ended. @internal */
  get ended(): Promise<unknown> {
    return Promise.all(this.#leases.map((lease) => lease.ended));
  }

  /** @internal */
  workEnded(): void {
    for (const lease of this.#leases) lease.workEnded();
  }

  /** @internal */
  throwIfLost(): void {
    for (const lease of this.#leases) lease.throwIfLost();
  }

  /** @internal */
  throwIfGone(): void {
    for (const lease of this.#leases) lease.throwIfGone();
  }

  /** @internal */
  stopWork(cause: unknown): void {
    // After a loss, the group's signal keeps that as its reason.
    if (!this.signal.aborted) for (const lease of this.#leases) lease.stopWork(cause);
  }
}

/** A shared lock. Other readers may hold it too, but no writer. */
export class ReadLease extends LeaseGroup {
  readonly mode = "shared";
  readonly name: string;
  readonly #holding: Holding;

  /** @internal */
  constructor(parts: Parts) {
    super([parts]);
    this.name = parts.name;
    this.#holding = new Holding(parts, this);
  }

  /** This reader's own token, for a read fence. It must not be used for writes. Throws `LeaseLostError`. */
  get readToken(): ReadToken {
    return this.#holding.readToken!;
  }
}

/** One of the slots of a semaphore. */
export class Permit extends LeaseGroup {
  readonly mode = "shared";
  readonly name: string;
  /** From 0 to one less than the limit. */
  readonly slot: number;
  readonly #holding: Holding;

  /** @internal */
  constructor(parts: Parts) {
    super([parts]);
    this.name = parts.name;
    this.slot = parts.slot!;
    this.#holding = new Holding(parts, this);
  }

  /** The slot's fencing token. Compare it only with tokens of the same slot. Throws `LeaseLostError`. */
  get token(): Token {
    return this.#holding.token;
  }

  /** The token against exclusive holders of the name, unless `slotsOnly` was set. Throws `LeaseLostError`. */
  get readToken(): ReadToken | undefined {
    return this.#holding.readToken;
  }
}

/** Several names that are held together. */
export class MultiLease extends LeaseGroup {
  /** In the order in which the caller named them. */
  readonly holdings: readonly Holding[];

  /** @internal */
  constructor(members: readonly Parts[]) {
    super(members);
    this.holdings = members.map((parts) => new Holding(parts, this));
  }

  /** Returns the tokens of one name. Throws a `RangeError` if it was not requested. */
  get(name: string): Holding {
    const holding = this.holdings.find((one) => one.name === `${name}`);
    if (!holding) throw new RangeError(`"${printable(name)}" is not one of the requested names`);
    return holding;
  }
}

/** One name of a `MultiLease`. Reading a token throws `LeaseLostError` unless every name is held. */
export class Holding {
  readonly name: string;
  /** Set for a permit. */
  readonly slot: number | undefined;
  readonly #parts: Parts;
  readonly #group: LeaseGroup;

  /** @internal */
  constructor(parts: Parts, group: LeaseGroup) {
    this.name = parts.name;
    this.slot = parts.slot;
    this.#parts = parts;
    this.#group = group;
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "Holding");
  }

  /** The fencing token of the lock, or of a permit's slot. Throws a `TypeError` for a reader. */
  get token(): Token {
    this.#group.throwUnlessHeld();
    const token = this.#parts.exclusive?.token ?? this.#parts.slotToken;
    if (token === undefined) throw new TypeError("a reader has no token for writes: use readToken");
    return token;
  }

  /** Set for a reader, and for a permit without `slotsOnly`. */
  get readToken(): ReadToken | undefined {
    this.#group.throwUnlessHeld();
    return this.#parts.shared?.token;
  }
}

/** @internal */
export function leasesOf(members: readonly Parts[]): HeldLease[] {
  return members.flatMap(({ exclusive, shared }) => [exclusive, shared].filter((lease) => lease !== undefined));
}

/** Aborts `controller` when `signal` aborts, and returns a function that undoes this. @internal */
export function forwardAbort(signal: AbortSignal | undefined, controller: AbortController): () => void {
  return whenAborted(signal, () => controller.abort(signal!.reason));
}
