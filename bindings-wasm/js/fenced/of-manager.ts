// `locks.fenced`: a lock around one transaction. Nothing else runs under the lease, so the commit decides the outcome.
import { toLockOptions, toMember, toMembers } from "../lease/arguments.js";
import { clock } from "../runtime/clock.js";
import { LeaseDeniedError } from "../base/errors.js";
import type { HeldLease } from "../lease/held-lease.js";
import type { LeaseGroup } from "../lease/lease-group.js";
import { LIFETIME } from "../base/lifetime.js";
import type { LockManager } from "../manager/lock-manager.js";
import type { LockMember, RequestOptions } from "../base/options.js";
import type { Store } from "../base/store.js";
import { REQUEST_OPTIONS } from "../base/unknown-options.js";
import type { Micros } from "../base/vocabulary.js";
import { workHook } from "../base/work-hook.js";
import { type Block, type Settings, toArguments, toSettings } from "./arguments.js";
import { Call } from "./call.js";
import type { Client } from "./clients.js";
import { openBlocks } from "./enclosing.js";
import { CommitUnknownError, NESTED, READER, about, messageOf } from "./errors.js";
import { Holder } from "./holder.js";
import { waitUntil } from "./wait.js";

const PERIOD_OPTIONS = ["oncePer", "offset", "period", "noRetry", "atLeast", "due"] as const;

/** How long a call that has given up waits for the rollback on a single connection, after its statement's own wait. */
const ROLLBACK_WAIT: Micros = 1_000_000;

const PERIOD =
  "fenced() takes no period, because its record could fail after the commit: call lease.fenced inside request";

const OVERDUE =
  "atMost has passed during the block or its commit, so the outcome of the fenced transaction is unknown: it may " +
  "still commit, so read the data in a fenced transaction before you repeat the work";

/** @internal */
export async function fencedOfManager(locks: LockManager, [names, ...args]: unknown[]): Promise<unknown> {
  const unchecked = args.length > 2 ? (args[1] as RequestOptions | undefined) : undefined;
  const { block, settings, options, members } = locks.checked(names, unchecked, () => toRequest(locks, names, args));

  const { name } = members[0]!;
  const acquiring = isSeveral(names) ? locks.acquireAll(members, options) : locks.acquire(name, options);
  const lease = (await acquiring) as HeldLease | LeaseGroup | null;
  if (!lease) throw new LeaseDeniedError(name, "busy");

  return new SoleTransaction(lease, settings).run(block, options.signal);
}

/** Checks the arguments, and that the call could commit. */
function toRequest(locks: LockManager, names: unknown, args: unknown[]) {
  const given = toArguments(args, "name, ");
  const settings = toSettings(given, REQUEST_OPTIONS);
  const options = lockOptionsIn(given.options);
  const store = locks[LIFETIME].store as Store;
  const members = isSeveral(names) ? toMembers(names, options, store) : [toMember(names, options, store)];

  for (const member of members) {
    if (member.mode === "shared") throw new TypeError(about(member.name, READER));
    if (isNested(member, store, settings.client)) throw new TypeError(about(member.name, NESTED));
  }
  settings.client.refuseOpenTransaction?.();

  return { block: given.block, settings, options, members };
}

/** The transaction for which a lease was acquired, and the lease's release. */
class SoleTransaction {
  readonly #lease: HeldLease | LeaseGroup;
  readonly #holder: Holder;
  readonly #settings: Settings;

  constructor(lease: HeldLease | LeaseGroup, settings: Settings) {
    this.#lease = lease;
    this.#holder = Holder.forCall(lease);
    this.#settings = settings;
  }

  async run(block: Block, signal: AbortSignal | undefined): Promise<unknown> {
    let result: unknown;
    try {
      if (signal?.aborted) throw signal.reason;
      result = await this.#commit(block);
    } catch (error) {
      this.#lease.stopWork(error);
      await this.#release();
      throw error;
    }

    const isReleased = await this.#release();
    this.#lease.workEnded();
    if (!isReleased) this.#warn(`the fenced transaction has committed, but ${this.#whyNotReleased()}`);
    return result;
  }

  async #commit(block: Block): Promise<unknown> {
    const call = new Call(this.#holder, this.#settings, openBlocks());
    const running = call.run((transaction) => block(transaction, this.#lease));
    workHook.onWork?.(running);

    await this.#holder.untilLimit(Promise.race([running, this.#lease.lost()]));
    if (call.hasBlockBegun) await this.#holder.untilLimit(running);

    if (call.hasEnded) return running;
    throw call.hasBlockBegun ? this.#leaveRunning(running) : await this.#abandon(call, running);
  }

  /** Returns the error for a lease that has ended before the block, perhaps while the call waits for a connection. */
  async #abandon(call: Call, running: Promise<unknown>): Promise<Error> {
    const error = this.#holder.endError();
    call.abandon();

    // The application's next statement could otherwise run in the transaction that is about to be rolled back.
    if (this.#settings.client.mayBeSingle) await waitUntil(clock.now() + call.statementWait + ROLLBACK_WAIT, running);
    return error;
  }

  /** Returns the error for a block that outlasts `atMost`. After a rollback, its next statement would commit unfenced. */
  #leaveRunning(running: Promise<unknown>): Error {
    running.then(
      () => this.#warn("the fenced transaction that outlasted atMost has committed"),
      (error: unknown) => this.#warn(`the fenced transaction that outlasted atMost has failed: ${messageOf(error)}`),
    );
    return new CommitUnknownError(this.#about(OVERDUE), { cause: this.#holder.endError() });
  }

  /** Never rejects. Resolves to whether the store has confirmed the release before the time limit. */
  async #release(): Promise<boolean> {
    // The block may have started a transaction on another database. That does not change the outcome of this one.
    await this.#holder.close().catch(() => {});

    let isConfirmed = false;
    await this.#holder.untilLimit(this.#lease.release().then((confirmed) => (isConfirmed = confirmed)));
    return isConfirmed;
  }

  #whyNotReleased(): string {
    try {
      this.#lease.throwIfLost();
      return "the store has not confirmed the release, so the lock may stay held until it expires";
    } catch (error) {
      return messageOf(error);
    }
  }

  #warn(message: string): void {
    this.#holder.warn(this.#about(message));
  }

  #about(message: string): string {
    return about(this.#holder.members[0]!.name, message);
  }
}

function lockOptionsIn(given: RequestOptions): RequestOptions {
  if (PERIOD_OPTIONS.some((name) => given[name] !== undefined)) throw new TypeError(PERIOD);

  const entries = REQUEST_OPTIONS.map((name) => [name, given[name as keyof RequestOptions]]);
  return toLockOptions(Object.fromEntries(entries));
}

/** A `Buffer` and a `String` can be iterated too, but each is one name. */
function isSeveral(names: unknown): boolean {
  const isIterable = typeof names === "object" && names !== null && Symbol.iterator in names;
  return isIterable && !ArrayBuffer.isView(names) && !(names instanceof String);
}

/** Returns whether a call for `member` could only wait for the blocks that it is inside, at the lock or at the fence. */
function isNested({ name, limit }: LockMember, store: Store, { pool }: Client): boolean {
  let heldPermits = 0;
  for (const open of openBlocks()) {
    const hasFence = open.pool === pool && open.fences.has(name);
    if (hasFence && limit === undefined) return true;

    const { caller } = open;
    const held = caller instanceof Holder && caller.store === store && caller.member(name);
    if (!held) continue;
    if (limit === undefined || held.slot === undefined) return true;
    heldPermits++;
  }
  return heldPermits >= (limit ?? Infinity);
}
