// What a type checker must infer for the block of `fenced`. It never runs.
import type { EntityManager as MikroOrmManager } from "@mikro-orm/postgresql";
import type { PrismaClient } from "@prisma/client";
import type { HeldLease, LockManager, TransactionFunctions } from "tenure";
import type { DataSource, EntityManager } from "typeorm";

export async function onPrisma(lease: HeldLease, prisma: PrismaClient): Promise<number> {
  // @ts-expect-error: a transaction cannot connect.
  await lease.fenced(prisma, (transaction) => transaction.$connect());

  const options = { transaction: { timeout: 60_000 } };
  return lease.fenced(prisma, options, async (transaction) => (await transaction.counters.findFirstOrThrow()).total);
}

export function withLock(locks: LockManager, prisma: PrismaClient): Promise<number> {
  return locks.fenced("a", prisma, { ttl: 10_000 }, (transaction) => transaction.counters.count());
}

export function onTypeOrm(lease: HeldLease, dataSource: DataSource): Promise<number> {
  const functions: TransactionFunctions<EntityManager> = {
    runTransaction: (work) => dataSource.transaction(work),
    runQuery: (manager, text, values) => manager.query(text, values),
  };
  return lease.fenced(functions, (manager) => manager.count("counters"));
}

export function onMikroOrm(lease: HeldLease, em: MikroOrmManager): Promise<MikroOrmManager> {
  return lease.fenced(em, (fork) => fork);
}
