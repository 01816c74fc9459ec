// A lock that ends with the caller's own PostgreSQL transaction. The dialect says which statements to send.
import { clock } from "../runtime/clock.js";
import { LeaseDeniedError, printable } from "../base/errors.js";
import { refuseCachedReads } from "../fenced/orm-caches.js";
import type { TransactionLockReply, TransactionLockRequest, TransactionLockStep } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import { permanent } from "../stores/failures.js";
import { type TransactionKey, type TransactionLockOptions, toRequest } from "./arguments.js";
import { join, unwrap } from "./clients.js";
import { queueOf } from "./queue.js";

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
  const wanted = toRequest(key, options ?? {});
  const unwrapped = unwrap(transaction);
  const client = join(unwrapped);
  refuseCachedReads(transaction);
  const request = { ...wanted, hasStatus: client.isInTransaction?.() !== undefined };
  const started = clock.now();

  // This throws for an invalid key, which need not wait for its turn.
  let statements = nextStatements(request, undefined, `${key}`);

  const queue = queueOf(unwrapped);
  const call = { deadline: started + (request.timeout ?? Infinity), signal: options?.signal };
  try {
    if (!(await queue.enter(call))) throw new LeaseDeniedError(`${key}`, "busy");

    for (let isFirst = true; statements.length > 0; isFirst = false) {
      call.signal?.throwIfAborted();
      // A try is one statement.
      if (statements.length > 1) queue.reportBlocked();

      let result: unknown;
      for (const statement of statements) result = await client.query(statement);

      const elapsed = clock.now() - started;
      const reply = { cell: firstCell(result), isFirst, isInTransaction: client.isInTransaction?.(), elapsed };
      statements = nextStatements(request, reply, `${key}`);
    }
  } finally {
    queue.leave(call);
  }

  // A concurrent query may have filled the cache during the wait.
  refuseCachedReads(transaction);
}

/** Returns the statements of the next round, or none if the lock is held. */
function nextStatements(
  request: TransactionLockRequest,
  reply: TransactionLockReply | undefined,
  lock: string,
): readonly string[] {
  const step: TransactionLockStep = wasm().transaction_lock_step(request, reply);
  if (step.kind === "held") return [];
  if (step.kind === "send") return step.statements;
  throw errorOf(step, lock);
}

/** Clients return rows as objects or arrays, and wrap them in `{ rows }` or in another array. */
function firstCell(result: any): string {
  const rows = result?.rows ?? result;
  const row = Array.isArray(rows) ? rows.flat(2)[0] : undefined;
  const cell = typeof row === "string" ? row : Object.values(row ?? {})[0];
  return typeof cell === "string" ? cell : "";
}

function errorOf(step: Exclude<TransactionLockStep, { kind: "send" | "held" }>, lock: string): Error {
  if (step.kind === "busy") return new LeaseDeniedError(lock, "busy");
  if (step.kind === "invalidKey") return new RangeError(step.message);

  const message = `cannot acquire "${printable(lock)}": ${step.message}`;
  return step.kind === "unsafeServer" ? permanent("unsafe_settings", message) : new TypeError(message);
}
