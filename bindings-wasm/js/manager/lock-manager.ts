/// <reference lib="esnext.disposable" preserve="true" />
import { instanceTag } from "../base/instance-tag.js";
import { Acquirer } from "../waiting/acquirer.js";
import { Acquisition } from "../lease/acquisition.js";
import { hasPeriod, toLeaseOptions, toLockOptions, toMember, toMembers, toName, toStore } from "../lease/arguments.js";
import { clock } from "../runtime/clock.js";
import { entropy, toHex } from "../runtime/entropy.js";
import { fencedMethods } from "../lease/hook.js";
import type { FencedLockBlock, FencedLockOptions } from "../lease/types.js";
import type { HeldLease } from "../lease/held-lease.js";
import { type LeaseGroup, MultiLease, type Parts, Permit, ReadLease, leasesOf } from "../lease/lease-group.js";
import { type Closable, LIFETIME, Lifetime } from "../base/lifetime.js";
import { acquireMembers } from "../sharing/members.js";
import type {
  LeaseOptions,
  LockMember,
  LockOptions,
  ManagerOptions,
  ModeOptions,
  MultiOptions,
  PeriodBounds,
  PeriodOptions,
  RequestOptions,
} from "../base/options.js";
import type { PartOptions } from "../lease/owner.js";
import { Period, type Turn } from "./period.js";
import type { Protocol } from "../wasm/protocol.js";
import { type RequestReport, reportFor } from "../lease/request-report.js";
import { refuseGenerator, runUnder } from "./run-under.js";
import type { Store } from "../base/store.js";
import { type Warn, warner } from "../stores/self-check.js";
import { LEASE_OPTIONS, MANAGER_OPTIONS, REQUEST_OPTIONS, warnOfUnknown } from "../base/unknown-options.js";
import { callWithNull } from "../lease/unseen-null.js";

const CAMPAIGN_OPTIONS = [...LEASE_OPTIONS, "signal", "atMost", "ifAvailable", "mode", "steal"];

type IfAvailable = LockOptions & { ifAvailable: true };
type Waiting = LockOptions & { ifAvailable?: false | undefined };
type Callback<Lease, T> = (lease: Lease) => T | PromiseLike<T>;
/**
 * The result of a request with a callback of the type `Given`. One that needs no parameter may not be called with `null`.
 * `Given` is unknown if the caller names `T`.
 */
type Outcome<Lease, Given, T> = Promise<T | (null extends Lease ? NullIfUnseen<Given> : never)>;
type NullIfUnseen<Given> = unknown extends Given ? null : Given extends () => unknown ? null : never;

type Members = Iterable<string | LockMember>;
type Mode = "exclusive" | "shared";

type Periodic = { oncePer: number } | { atLeast: number } | { period: PeriodBounds };
type MultiJob = MultiOptions & PeriodOptions & Periodic;
/** Options that `LockOptions` does not cover. */
type Extended = RequestOptions & (Periodic | { mode: "shared" } | { limit: number } | { atMost: number });
type OrBusy<Options> = "ifAvailable" extends keyof Options
  ? true extends Options["ifAvailable"]
    ? null
    : never
  : never;

type Option<Options, Name> = Name extends keyof Options ? Options[Name] : undefined;
/** `Lease` if one of the options `Names` may be set. */
type IfAny<Options, Names, Lease> = [Option<Options, Names>] extends [undefined] ? never : Lease;
type OrTurn<Options, Lease> = IfAny<Options, "oncePer" | "atLeast" | "period", Turn<Lease> | null>;
type ByMode<Given> = Given extends "shared" ? ReadLease : HeldLease;
/** Accepts only options that may ask for more than `LockOptions` can. */
type MayExtend<Options> = [keyof Options & (keyof ModeOptions | keyof PeriodOptions | "atMost")] extends [never]
  ? never
  : unknown;

/**
 * What a request with these options gives. If their values are known only at run time, it is each possible lease. Check
 * `lease?.mode` before you read its token.
 */
export type Granted<Options> = Options extends Periodic
  ? Turn | null
  : | (Options extends { limit: number } ? Permit : IfAny<Options, "limit", Permit> | ByMode<Option<Options, "mode">>)
    | OrTurn<Options, HeldLease>
    | OrBusy<Options>;

/** The locks that one manager holds and waits for. */
export interface LockManagerSnapshot<Modes extends Mode = "exclusive"> {
  held: LockInfo<Modes>[];
  pending: LockInfo<Modes>[];
}

/** One entry of a `LockManagerSnapshot`. */
export interface LockInfo<Modes extends Mode = "exclusive"> {
  name: string;
  mode: Modes;
  /** Identifies the manager. It is always set, but not enumerable. */
  readonly clientId?: string;
}

/** What a manager's store offers besides exclusive locks. */
export interface Guarantees {
  /** Whether it has a shared mode, and if so, what keeps readers from starving writers. */
  readonly sharing: "none" | "turnstile" | "queued";
  /** Whether it has fences, which `oncePer`, `atLeast` and `period` need. */
  readonly fences: boolean;
}

/** Acquires distributed locks, with an interface modelled on the Web Locks API. */
export class LockManager implements AsyncDisposable {
  /** @internal */
  readonly [LIFETIME]: Lifetime;
  readonly #acquirer: Acquirer;
  readonly #warn: Warn;
  #clientId: string | undefined;

  /** Takes a store or its URL, such as `redis://host:6379`. Throws a `TypeError` for anything else. */
  constructor(store: Store | string | URL, options?: ManagerOptions) {
    const defaults = toLeaseOptions(options);
    this.#warn = warner(defaults);
    this.#acquirer = new Acquirer(toStore(store, defaults), defaults, this.#warn);
    warnOfUnknown(defaults, MANAGER_OPTIONS, this.#warn);
    const opened = this.#acquirer.store;
    this[LIFETIME] = new Lifetime(opened, opened === store ? undefined : (opened as Store & Closable).close);
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "LockManager");
  }

  get guarantees(): Guarantees {
    const { sharing, raiseFence } = this.#acquirer.store;
    return { sharing: sharing ? (sharing.turnstile ? "turnstile" : "queued") : "none", fences: Boolean(raiseFence) };
  }

  /**
   * Acquires the lock, runs `callback`, releases the lock and returns the callback's result. Rejects with
   * `LeaseLostError` as soon as the lease is lost, or if the release finds it gone; `lease.signal` has aborted by then.
   * If `callback` throws, the signal aborts before the release.
   *
   * With `ifAvailable` or a period, there may be no lease. A callback with a parameter then gets `null`. One without is
   * not called, nor is a bound or proxied function whose `length` is 0, and the request resolves to `null`.
   *
   * If a transaction of `lease.fenced` is open, it first waits for that, but not beyond `atMost`. The `LeaseLostError`
   * says how many have committed.
   */
  request<T>(name: string, callback: Callback<HeldLease, T>): Promise<T>;
  request<T, const Options extends Extended, Given = unknown>(
    name: string,
    options: Options,
    callback: Callback<Granted<Options>, T> & Given,
  ): Outcome<Granted<Options>, Given, T>;
  request<T, const Options extends RequestOptions, Given = unknown>(
    name: string,
    options: Options & MayExtend<Options>,
    callback: Callback<Granted<Options>, T> & Given,
  ): Outcome<Granted<Options>, Given, T>;
  request<T, Given = unknown>(
    name: string,
    options: IfAvailable,
    callback: Callback<HeldLease | null, T> & Given,
  ): Outcome<null, Given, T>;
  request<T>(name: string, options: Waiting, callback: Callback<HeldLease, T>): Promise<T>;
  request<T, Given = unknown>(
    name: string,
    options: LockOptions,
    callback: Callback<HeldLease | null, T> & Given,
  ): Outcome<null, Given, T>;
  async request<T>(name: string, ...rest: [Callback<any, T>] | [RequestOptions, Callback<any, T>]): Promise<T | null> {
    const [options, callback] = rest.length === 1 ? [undefined, rest[0]] : rest;
    const lease = await this.#reported(name, options, (report) => {
      checkCallback(callback);
      return this.#acquire(name, options, report);
    });
    if (!lease) return callWithNull(callback, toName(name), this.#warn);
    return runUnder(lease, options?.signal, callback);
  }

  /**
   * Like `request`, for several names: it acquires all or none, and cannot deadlock with another multi-lock, in whatever
   * order they are named. If one is lost, it rejects at once, and keeps the others until `callback` has finished.
   * A period belongs to the first name.
   */
  requestAll<T>(names: Members, callback: Callback<MultiLease, T>): Promise<T>;
  requestAll<T, Given = unknown>(
    names: Members,
    options: MultiJob,
    callback: Callback<Turn<MultiLease> | null, T> & Given,
  ): Outcome<null, Given, T>;
  requestAll<T, const Options extends MultiOptions & PeriodOptions = MultiOptions & Waiting, Given = unknown>(
    names: Members,
    options: Options,
    callback: Callback<MultiLease | OrTurn<Options, MultiLease> | OrBusy<Options>, T> & Given,
  ): Outcome<OrTurn<Options, MultiLease> | OrBusy<Options>, Given, T>;
  async requestAll<T>(
    names: Members,
    ...rest: [Callback<any, T>] | [MultiOptions, Callback<any, T>]
  ): Promise<T | null> {
    const [options, callback] = rest.length === 1 ? [undefined, rest[0]] : rest;
    const leases = await this.#reported(undefined, options, (report) => {
      checkCallback(callback);
      return this.#acquireAll(names, options, report);
    });
    if (!leases) return callWithNull(callback, undefined, this.#warn);
    return runUnder(leases, options?.signal, callback);
  }

  /**
   * Acquires the lock, runs `block` in a fenced PostgreSQL transaction as `HeldLease.fenced` does, commits and releases
   * the lock. An array of names takes a multi-lock. A busy lock gives `LeaseDeniedError`, also with `ifAvailable`.
   *
   * It resolves only if the transaction has committed. Every error means that it has not, except `CommitUnknownError`
   * and that of your own after-commit hook. A loss during the block aborts `lease.signal`, but the block goes on and
   * commits. That loss, or a failed release, goes to `onWarning`. If `atMost` passes during the block or its commit, the
   * call rejects with `CommitUnknownError`, and the block may still commit.
   */
  fenced<Database extends object, T>(
    name: string,
    database: Database,
    block: FencedLockBlock<Database, HeldLease, T>,
  ): Promise<T>;
  fenced<Database extends object, T>(
    names: Members & object,
    database: Database,
    block: FencedLockBlock<Database, MultiLease, T>,
  ): Promise<T>;
  fenced<Database extends object, T>(
    name: string,
    database: Database,
    options: FencedLockOptions & { limit?: undefined },
    block: FencedLockBlock<Database, HeldLease, T>,
  ): Promise<T>;
  fenced<Database extends object, T>(
    name: string,
    database: Database,
    options: FencedLockOptions & { limit: number },
    block: FencedLockBlock<Database, Permit, T>,
  ): Promise<T>;
  fenced<Database extends object, T>(
    name: string,
    database: Database,
    options: FencedLockOptions,
    block: FencedLockBlock<Database, HeldLease | Permit, T>,
  ): Promise<T>;
  fenced<Database extends object, T>(
    names: Members & object,
    database: Database,
    options: Omit<FencedLockOptions, keyof ModeOptions>,
    block: FencedLockBlock<Database, MultiLease, T>,
  ): Promise<T>;
  fenced(...args: unknown[]): Promise<unknown> {
    return fencedMethods().ofManager(this, args);
  }

  /**
   * Acquires the lock and holds it until it is released: `await using lease = await locks.acquire(name)`. Leaving the
   * scope throws `LeaseLostError` if the lease was lost.
   */
  acquire<const Options extends Extended>(name: string, options: Options): Promise<Granted<Options>>;
  acquire<const Options extends RequestOptions>(
    name: string,
    options: Options & MayExtend<Options>,
  ): Promise<Granted<Options>>;
  acquire(name: string, options: IfAvailable): Promise<HeldLease | null>;
  acquire(name: string, options?: Waiting): Promise<HeldLease>;
  acquire(name: string, options?: LockOptions): Promise<HeldLease | null>;
  acquire(name: string, options?: RequestOptions): Promise<HeldLease | LeaseGroup | null> {
    try {
      return this.#reported(name, options, (report) => this.#acquire(name, options, report));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Like `acquire`, for several names: see `requestAll`. */
  acquireAll(names: Members): Promise<MultiLease>;
  acquireAll(names: Members, options: MultiJob): Promise<Turn<MultiLease> | null>;
  acquireAll<const Options extends MultiOptions & PeriodOptions>(
    names: Members,
    options: Options | undefined,
  ): Promise<MultiLease | OrTurn<Options, MultiLease> | OrBusy<Options>>;
  async acquireAll(names: Members, options?: MultiOptions): Promise<MultiLease | null> {
    return this.#reported(undefined, options, (report) => this.#acquireAll(names, options, report));
  }

  /**
   * Lists the locks that this manager holds and waits for. Other clients' locks are not included. If it has readers,
   * call `query<"exclusive" | "shared">()`. A permit appears as its slot and as a reader.
   */
  async query<Modes extends Mode = "exclusive">(): Promise<LockManagerSnapshot<Modes>> {
    const clientId = { value: (this.#clientId ??= toHex(entropy())) };
    const snapshot: LockManagerSnapshot<Modes> = { held: [], pending: [] };
    const add = (list: LockInfo<Modes>[], name: string, mode: Mode) =>
      list.push(Object.defineProperty({ name, mode: mode as Modes }, "clientId", clientId));
    for (const { name, token, role } of this.#acquirer.shared.requests) {
      if (role.permit && !token) {
        for (const slot of role.permit.slotNames()) add(snapshot.pending, slot, "exclusive");
      } else if (!role.hidden) {
        if (role.permit) add(snapshot.held, role.permit.slotOf(token!).name, "exclusive");
        add(token ? snapshot.held : snapshot.pending, name, role.shared ? "shared" : "exclusive");
      }
    }
    return snapshot;
  }

  /**
   * Ends this manager's waits, and signals the loss of its held leases. Those are not released, because their work may
   * still be running: they expire at the store. Later requests reject with `LeaseDeniedError`. A store that the manager
   * opened from a URL is closed too. It resolves when the waits are cleaned up at the store, or after 1 s. Within that
   * time it also completes the releases and periods' records in progress. A lost lease has the reason `sessionLost`.
   * Calling it again is harmless.
   */
  close(): Promise<void> {
    return this[LIFETIME].close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** @internal */
  async acquireWith(protocol: Protocol, name: string, given: MultiOptions | undefined): Promise<HeldLease | null> {
    return this.#reported(name, given, (report) => {
      const options = this.#toOptions(given, CAMPAIGN_OPTIONS);
      if (options.mode === "shared") throw new DOMException("an election has no shared mode", "NotSupportedError");
      const acquisition = new Acquisition(this[LIFETIME], name, options.signal, report);
      return acquisition.run(async () => {
        const lease = await this.#acquirer.plain(toName(name), partOptions(options, acquisition), protocol);
        if (lease) this.#granted([lease], options, acquisition);
        return lease;
      });
    });
  }

  /** Returns the result of `check`, which checks a request's arguments. If it throws, that request has ended. @internal */
  checked<Result>(name: unknown, options: LeaseOptions | undefined, check: () => Result): Result {
    try {
      return check();
    } catch (error) {
      reportFor(name, options, this.#acquirer.shared.defaults)?.failed(error);
      throw error;
    }
  }

  /** Makes one request, of which `onRequestEnd` hears if there is such a hook. */
  #reported<Lease>(
    name: unknown,
    options: RequestOptions | undefined,
    acquire: (report?: RequestReport) => Promise<Lease>,
  ): Promise<Lease> {
    const report = reportFor(name, options, this.#acquirer.shared.defaults);
    return report ? report.follow(() => acquire(report)) : acquire();
  }

  #acquireAll(names: Members, given: MultiOptions | undefined, report?: RequestReport): Promise<MultiLease | null> {
    const options = this.#toOptions(given);
    const members = toMembers(names, options, this.#acquirer.store);
    const period = this.#periodOf(members[0]!, options);
    const acquisition = new Acquisition(this[LIFETIME], members[0]!.name, options.signal, report);
    if (!period) acquisition.waitsSince = clock.now();
    return acquisition.run(async () => {
      const held = await this.#acquireMembers(members, options, acquisition);
      if (!held) return null;
      const leases = new MultiLease(held);
      if (!period) return leases;
      const own = held.find(({ name }) => name === members[0]!.name)!;
      return period.begin(leases, own.exclusive!, acquisition);
    });
  }

  #acquire(
    name: string,
    given: RequestOptions | undefined,
    report?: RequestReport,
  ): Promise<HeldLease | LeaseGroup | null> {
    const options = this.#toOptions(given);
    const member = toMember(name, options, this.#acquirer.store);
    const isExclusive = member.limit === undefined && member.mode !== "shared";
    const period = this.#periodOf(member, options);
    const acquisition = new Acquisition(this[LIFETIME], member.name, options.signal, report);
    if (!period) acquisition.waitsSince = clock.now();
    if (isExclusive && !period && options.atMost === undefined) {
      return acquisition.run(() => {
        const acquiring = this.#acquirer.exclusive(member.name, partOptions(options, acquisition));
        if (!report) return acquiring;
        return acquiring.then((lease) => {
          if (lease) report.granted([lease]);
          return lease;
        });
      });
    }
    return acquisition.run<HeldLease | LeaseGroup | null>(async () => {
      const parts = (await this.#acquireMembers([member], options, acquisition))?.[0];
      if (!parts) return null;
      if (isExclusive) return period?.begin(parts.exclusive!, parts.exclusive!, acquisition) ?? parts.exclusive!;
      return member.limit === undefined ? new ReadLease(parts) : new Permit(parts);
    });
  }

  #toOptions(given: RequestOptions | undefined, known = REQUEST_OPTIONS): RequestOptions {
    const options = toLockOptions(given);
    warnOfUnknown(options, known, this.#warn);
    return options;
  }

  /** Returns the period of the job whose lock is `member`, if the options have one. */
  #periodOf({ name, mode, limit }: LockMember, options: RequestOptions): Period | undefined {
    if (!hasPeriod(options)) return undefined;
    if (limit !== undefined || mode === "shared") {
      throw new TypeError("oncePer, atLeast and period need an exclusive lock, which is the first of several");
    }
    return new Period(this.#acquirer.store, this.#acquirer.shared, name, options);
  }

  async #acquireMembers(
    members: LockMember[],
    options: RequestOptions,
    acquisition: Acquisition,
  ): Promise<Parts[] | null> {
    const { signal } = acquisition;
    const held = await acquireMembers(this.#acquirer, members, { ...partOptions(options, acquisition), signal });
    if (held) this.#granted(leasesOf(held), options, acquisition);
    return held;
  }

  /** Notes the grant, and starts the time limit if the options have one. */
  #granted(leases: HeldLease[], options: RequestOptions, { report }: Acquisition): void {
    report?.granted(leases);
    if (options.atMost === undefined) return;
    const grace = options.grace ?? this.#acquirer.shared.defaults.grace ?? null;
    for (const lease of leases) lease.limit(Number(options.atMost), grace !== null);
  }
}

function partOptions(
  { ttl, grace, driftPpm, identify, onError, signal, ifAvailable }: RequestOptions,
  acquisition: Acquisition,
): PartOptions {
  return { ttl, grace, driftPpm, identify, onError, signal, ifAvailable, owner: acquisition };
}

function checkCallback(callback: unknown): void {
  if (typeof callback !== "function") throw new TypeError("a request needs a function to run under the lease");
  refuseGenerator(callback);
}
