// A lock that ends with the caller's own PostgreSQL transaction. The dialect says which statements to send.
import { clock } from "../runtime/clock.js";
import { LeaseDeniedError, printable } from "../base/errors.js";
import { refuseCachedReads } from "../fenced/orm-caches.js";
import type { TransactionLockReply, TransactionLockRequest, TransactionLockStep } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import { permanent } from "../stores/failures.js";
import { type TransactionKey, type TransactionLockOptions, toRequest } from "./arguments.js";
import { type Joined, join, unwrap } from "./clients.js";
import { queueOf } from "./queue.js";
import { CallReport } from "./report.js";

type Progress = Extract<TransactionLockStep, { kind: "send" | "warn" | "held" }>;

/**
 * Takes a PostgreSQL advisory lock that `transaction` holds until it commits or rolls back. It needs no store and no
 * tables. Read the data after this call. A rollback to an earlier savepoint releases the lock.
 *
 * `transaction` is a client of `pg` after `BEGIN`; a transaction of postgres.js, Prisma, Drizzle, Knex or Kysely; the
 * `EntityManager` of a transaction of MikroORM or TypeORM; or a function that runs a query in the transaction and
 * resolves to its rows.
 *
 * It resolves only with the lock. After a `LeaseDeniedError` or an abort, the transaction is still usable. The session's
 * `lock_timeout` and `statement_timeout` do not limit the wait, and are unchanged after it. A deadlock gives the client's
 * own error. Concurrent calls on one `transaction` run one after another, in order.
 *
 * It rejects with a `TypeError` for a pool, a client without an open transaction, REPEATABLE READ, SERIALIZABLE and
 * another database, and with a `StoreError` on a standby, because the lock would protect nothing. It also gives a
 * `TypeError` if the ORM caches every query, or if MikroORM already has entities: use `em.fork().transactional`.
 */
export async function lockTransaction(
  transaction: object | ((text: string) => PromiseLike<unknown>),
  key: TransactionKey,
  options?: TransactionLockOptions,
): Promise<void> {
  const report = new CallReport(options ?? {});
  try {
    await acquire(transaction, key, options ?? {}, report);
  } catch (error) {
    report.failed(error);
    throw error;
  }
  report.granted();
}

async function acquire(
  transaction: object,
  key: TransactionKey,
  options: TransactionLockOptions,
  report: CallReport,
): Promise<void> {
  const wanted = toRequest(key, options);
  report.identify(wanted);
  const unwrapped = unwrap(transaction);
  const client = join(unwrapped);
  refuseCachedReads(transaction);
  const request = { ...wanted, hasStatus: client.isInTransaction?.() !== undefined };

  // This throws for an invalid key, which need not wait for its turn.
  let step = nextStep(request, undefined, `${key}`);

  const queue = queueOf(unwrapped);
  const call = { deadline: report.began + (request.timeout ?? Infinity), signal: options.signal };
  try {
    if (!(await queue.enter(call))) throw new LeaseDeniedError(`${key}`, "busy");

    let cell = "";
    let hasWarned = false;
    for (let isFirst = true; step.kind !== "held"; isFirst = false) {
      call.signal?.throwIfAborted();
      // A try is one statement.
      if (step.statements.length > 1) queue.reportBlocked();

      if (step.kind === "send") {
        cell = await send(client, step.statements);
      } else {
        hasWarned = true;
        if (report.becomeOverdue()) report.warn(await send(client, step.statements));
      }

      const elapsed = clock.now() - report.began;
      const reply = { cell, isFirst, isInTransaction: client.isInTransaction?.(), elapsed, hasWarned };
      step = nextStep(request, reply, `${key}`);
    }
  } finally {
    queue.leave(call);
  }

  // A concurrent query may have filled the cache during the wait.
  refuseCachedReads(transaction);
}

/** Throws if the step is one that fails the call. */
function nextStep(request: TransactionLockRequest, reply: TransactionLockReply | undefined, lock: string): Progress {
  const step: TransactionLockStep = wasm().transaction_lock_step(request, reply);
  if (step.kind === "send" || step.kind === "warn" || step.kind === "held") return step;
  throw errorOf(step, lock);
}

/** Resolves to the cell of the last statement. */
async function send(client: Joined, statements: readonly string[]): Promise<string> {
  let result: unknown;
  for (const statement of statements) result = await client.query(statement);
  return firstCell(result);
}

/** Clients return rows as objects or arrays, and wrap them in `{ rows }` or in another array. */
function firstCell(result: any): string {
  const rows = result?.rows ?? result;
  const row = Array.isArray(rows) ? rows.flat(2)[0] : undefined;
  const cell = typeof row === "string" ? row : Object.values(row ?? {})[0];
  return typeof cell === "string" ? cell : "";
}

function errorOf(step: Exclude<TransactionLockStep, Progress>, lock: string): Error {
  if (step.kind === "busy") return new LeaseDeniedError(lock, "busy");
  if (step.kind === "invalidKey") return new RangeError(step.message);

  const message = `cannot acquire "${printable(lock)}": ${step.message}`;
  return step.kind === "unsafeServer" ? permanent("unsafe_settings", message) : new TypeError(message);
}
