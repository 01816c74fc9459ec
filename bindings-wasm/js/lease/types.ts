// The arguments of `fenced`. The clients are described by their shape, so that none is a dependency.
import type { ModeOptions, MultiOptions } from "../base/options.js";

/** The options of a fenced transaction. Times are in milliseconds. */
export interface FencedOptions {
  /**
   * How long to wait behind one other transaction. It limits neither the wait for the lock nor the block's own
   * statements. Default: two TTLs, or 60 s without a lease.
   */
  timeout?: number | undefined;
  /**
   * Makes PostgreSQL end the session if the transaction sends nothing for this long, so that a paused holder does not
   * block its successor. That also ends a healthy holder's slow block. By default there is no limit.
   */
  idleTimeout?: number | undefined;
  /**
   * The client's own options for a transaction. For `pg` and postgres.js they are the words after `BEGIN`, such as
   * `"isolation level serializable"`, and for Kysely `{ isolationLevel, accessMode }`.
   */
  transaction?: string | object | undefined;
}

/** The options of `LockManager.fenced`: those of the lock, without periods and readers, and those of the transaction. */
export interface FencedLockOptions extends MultiOptions, ModeOptions, FencedOptions {
  /** Does not wait for another holder: the call rejects with `LeaseDeniedError` if the lock is held. */
  ifAvailable?: boolean | undefined;
  /** A reader has no token for writes. */
  mode?: "exclusive" | undefined;
}

/** Adapts any other PostgreSQL client to `fenced`. */
export interface TransactionFunctions<Transaction> {
  /** Calls `work` once in a new transaction, and commits if it resolves. `options` is the call's `transaction` option. */
  runTransaction(work: (transaction: Transaction) => Promise<void>, options: any): PromiseLike<unknown>;
  /** Sends a statement with the placeholders `$1`, `$2` and so on, and resolves to its rows. */
  runQuery(transaction: Transaction, text: string, values: string[]): PromiseLike<unknown>;
}

type Work<Transaction> = (transaction: Transaction) => any;

/** What the block of a fenced transaction on `Database` gets. */
export type TransactionOf<Database> =
  Database extends TransactionFunctions<infer Transaction>
    ? Transaction
    : Database extends { $transaction(work: Work<infer Prisma>, options?: any): any }
      ? Prisma
      : Database extends { unsafe: any; begin(options: string, work: Work<infer PostgresJs>): any }
        ? PostgresJs
        : Database extends { selectFrom: any; transaction(): { execute(work: Work<infer Kysely>): any } }
          ? Kysely
          : Database extends { transaction(work: Work<infer DrizzleOrKnex>, options?: any): any }
            ? DrizzleOrKnex
            : PgClientOf<Database>;

type PgClientOf<Database> = Database extends {
  totalCount: number;
  connect(callback: (error: any, client: infer Pooled, done: any) => void): void;
}
  ? NonNullable<Pooled>
  : Database;

/** The work of a fenced transaction. */
export type FencedBlock<Database, T> = (transaction: TransactionOf<Database>) => T | PromiseLike<T>;

/** The work of `LockManager.fenced`, which also gets the lease. */
export type FencedLockBlock<Database, Lease, T> = (
  transaction: TransactionOf<Database>,
  lease: Lease,
) => T | PromiseLike<T>;
