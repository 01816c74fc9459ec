// Refuses a transaction whose ORM would answer a read from its cache, and so miss the last holder's writes.

const NOT_EMPTY =
  "MikroORM's EntityManager already has entities, which were loaded or changed without the lock: use " +
  "em.fork().transactional(…), and take every lock before the first query";

/** Whether `client` is an `EntityManager` of MikroORM for an SQL database. @internal */
export function isMikroOrm(client: any): boolean {
  return typeof client?.getUnitOfWork === "function" && typeof client.createQueryBuilder === "function";
}

/** Returns the transaction of `em`, or else its database. They are Knex's in MikroORM 6, and Kysely's in 7. @internal */
export function clientBelow(em: any): any {
  return em.getTransactionContext() ?? em.getKnex?.() ?? em.getKysely();
}

/**
 * Throws a `TypeError` if a query that does not ask for a cache could be answered from one.
 *
 * Clearing MikroORM's identity map instead would drop pending changes, and later changes to its entities.
 * @internal
 */
export function refuseCachedReads(transaction: any): void {
  const option = globalCacheOption(transaction);
  if (option) {
    throw new TypeError(
      `the ORM's cache would answer reads under the lock: turn off ${option}, and ask for the cache in single queries`,
    );
  }
  if (isMikroOrm(transaction) && hasEntities(transaction.getUnitOfWork())) throw new TypeError(NOT_EMPTY);
}

/** Names the option with which the ORM caches the result of every query, if that is set. */
function globalCacheOption(transaction: any): string | undefined {
  if (isMikroOrm(transaction) && transaction.config.get("resultCache").global) return "MikroORM's resultCache.global";
  if (transaction?.session?.options?.cache?.strategy?.() === "all") return "Drizzle's global cache";
  if (transaction?.connection?.options?.cache?.alwaysEnabled) return "TypeORM's cache.alwaysEnabled";
  return undefined;
}

/** A new entity without a key is not in the identity map. */
function hasEntities(unitOfWork: any): boolean {
  const pending = unitOfWork.getPersistStack().size + unitOfWork.getRemoveStack().size;
  return pending > 0 || unitOfWork.getIdentityMap().values().length > 0;
}
