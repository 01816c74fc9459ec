// Recognises the user's database client, and gives each kind the same two operations.
import type { Instant } from "../base/vocabulary.js";
import { MAX_TIMEOUT } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";
import { hasQuery } from "../stores/postgres/database.js";
import { isPgPool } from "../stores/postgres/pool.js";
import { asPg, isPostgresJs } from "../stores/postgres/postgres-js.js";
import { RolledBackError, notingCommit } from "./endings.js";
import { clientBelow, isMikroOrm } from "./orm-caches.js";
import {
  type Opening,
  type PgClient,
  alreadyOpen,
  catchErrorsBehind,
  confirmingCommit,
  isWatchable,
  listenToErrors,
  onIdleClient,
  pgConnectionOf,
  pgTransaction,
  refuseOpenTransaction,
} from "./pg.js";
import type { FencedOptions } from "../lease/types.js";
import { refuseUnsupported } from "./unsupported.js";

/** @internal */
export interface Client {
  /** The same object for clients that are known to share their connections. */
  readonly pool: object;
  /** Runs `work` in a new transaction, and commits unless it rejects. Only `pg` asks for an opening. */
  transaction(work: (transaction: any) => Promise<void>, getOpening?: () => Opening | undefined): PromiseLike<unknown>;
  /** Resolves to the rows, or to an object that has them as `rows`. */
  query(transaction: any, text: string, values: string[]): PromiseLike<unknown>;
  /** Awaits what a block has returned, if the client has its own convention for that. */
  settle?(returned: unknown, transaction: any): unknown;
  /** Throws if the client is known to be in the application's transaction, without sending anything. */
  refuseOpenTransaction?(): void;
  /** Whether its transactions may run on the one connection that the application's other statements use. */
  readonly mayBeSingle?: boolean;
  /** Whether `transaction` is the application's own function. */
  readonly isApplicationCode?: boolean;
  /** Whether an error that follows the commit of this transaction cannot be told from a failure of the commit. */
  hidesCommit?(transaction: any): boolean;
}

const PLACEHOLDER = /\$\d/g;

/** Prisma's default for the `timeout` of a transaction, in ms. */
const PRISMA_TIMEOUT = 5_000;

/** When the time of each transaction of Prisma began to count. Tenure's own statements, which may wait, move that on. */
const prismaStarts = new WeakMap<object, Instant>();

/** Throws a `TypeError` for an unknown client, and for one that stands for a transaction. @internal */
export function clientOf(database: any, options: FencedOptions): Client {
  const has = (method: string) => typeof database?.[method] === "function";

  if (has("runTransaction") && has("runQuery")) return custom(database, options);

  refuseUnsupported(database);
  if (isMikroOrm(database)) return mikroOrm(database, options);
  if (has("$queryRawUnsafe")) return prisma(database, options);
  if (isPostgresJs(database)) return postgresJs(database, options);
  if (has("selectFrom") && has("executeQuery")) return kysely(database, options);
  if (has("queryBuilder") && has("raw")) return knex(database, options);
  if (has("selectDistinctOn") && has("execute")) return drizzle(database, options);

  // TypeORM and Sequelize have a `query` too, with other arguments.
  if (hasQuery(database) && !has("transaction")) {
    if (isPgPool(database)) return pgPool(database, options);
    if (has("connect") && has("end")) return pgClient(database, options);
  }

  throw new TypeError(
    "fenced() works on PostgreSQL only, and takes a Pool or Client of pg, the `sql` of postgres.js, a client of " +
      "Prisma, Drizzle, Knex, Kysely or MikroORM, or for any other client { runTransaction(work), " +
      "runQuery(transaction, text, values) }",
  );
}

function custom(functions: any, options: FencedOptions): Client {
  return {
    pool: functions,
    mayBeSingle: true,
    isApplicationCode: true,
    hidesCommit: (transaction) => !pgClientIn(transaction),
    transaction: (work) =>
      confirmingCommit((watch) => {
        const watchedWork = (transaction: any) => {
          watch(pgClientIn(transaction));
          return work(transaction);
        };
        return functions.runTransaction(watchedWork, options.transaction);
      }),
    query: (transaction, text, values) => functions.runQuery(transaction, text, values),
  };
}

/** Looks at the transaction itself, and where TypeORM and Sequelize keep their `pg` client. */
function pgClientIn(transaction: any): PgClient | undefined {
  return [transaction, transaction?.queryRunner?.databaseConnection, transaction?.connection].find(isWatchable);
}

function pgPool(pool: any, options: FencedOptions): Client {
  const begin = `BEGIN ${modesOf(options)}`.trim();
  return {
    pool,
    transaction: (work, getOpening) =>
      notingCommit(async (committed) => {
        const client: PgClient = await pool.connect();
        const release = client.release!;
        client.release = refuseRelease;

        let isBroken = false;
        try {
          await onIdleClient(client, () => pgTransaction(client, begin, work, () => (isBroken = true), getOpening));
          committed();
        } finally {
          client.release = release;
          client.release(isBroken);
        }
      }),
    query: (client, text, values) => client.query(text, values),
  };
}

/** The pool would hand the open transaction to another caller. */
function refuseRelease(): never {
  throw new TypeError("fenced() returns the client to its pool after the commit: do not release it in the block");
}

function pgClient(client: any, options: FencedOptions): Client {
  const begin = `BEGIN ${modesOf(options)}`.trim();
  return {
    pool: client,
    mayBeSingle: true,
    refuseOpenTransaction: () => refuseOpenTransaction(client),
    transaction: (work, getOpening) =>
      onIdleClient(client, () => pgTransaction(client, begin, work, undefined, getOpening)),
    query: (_, text, values) => client.query(text, values),
  };
}

function postgresJs(sql: any, options: FencedOptions): Client {
  if (sql.savepoint || !sql.begin) throw alreadyOpen();

  const modes = modesOf(options);
  return {
    pool: sql,
    transaction: (work) => sql.begin(modes, work),
    query: (transaction, text, values) => asPg(transaction).query(text, values),
    // Its queries are sent only when they are awaited, and `sql.begin` awaits those in an array.
    settle: (returned) => (Array.isArray(returned) ? Promise.all(returned) : returned),
  };
}

function prisma(client: any, options: FencedOptions): Client {
  if (!client.$connect) throw alreadyOpen();

  const settings = settingsOf(options);
  const hasDriverAdapter = Boolean(client._engineConfig?.adapter);
  return {
    pool: client,
    transaction: (work) =>
      hasDriverAdapter ? withLateTimeout(client, work, settings) : client.$transaction(work, settings),
    async query(transaction, text, values) {
      const sentAt = clock.now();
      const rows = await transaction.$queryRawUnsafe(text, ...values);
      if (hasDriverAdapter) prismaStarts.set(transaction, prismaStarts.get(transaction)! + clock.now() - sentAt);
      return rows;
    },
  };
}

/**
 * Runs a transaction of Prisma, and applies its `timeout` only once `work` has ended.
 *
 * Prisma's own timer rolls back between any two statements. With a driver adapter, the remaining statements of an
 * operation, such as a nested write, then run on the same connection and commit without the fence.
 */
function withLateTimeout(
  client: any,
  work: (transaction: any) => Promise<void>,
  settings: Record<string, unknown> | undefined,
): PromiseLike<unknown> {
  const timeout = Number(settings?.timeout ?? client._engineConfig.transactionOptions?.timeout ?? PRISMA_TIMEOUT);
  const timedWork = async (transaction: any) => {
    prismaStarts.set(transaction, clock.now());
    await work(transaction);
    if (clock.now() - prismaStarts.get(transaction)! > timeout * 1_000) {
      throw new RolledBackError(
        `it outlasted its timeout of ${timeout} ms: raise that with the option { transaction: { timeout } }, or in ` +
          "the transactionOptions of Prisma's client",
      );
    }
  };
  return client.$transaction(timedWork, { ...settings, timeout: MAX_TIMEOUT });
}

function drizzle(db: any, options: FencedOptions): Client {
  if (db.rollback) throw alreadyOpen();

  const settings = settingsOf(options);
  const transaction = async (work: (transaction: any) => Promise<void>) => {
    let stopListening = () => {};
    try {
      await confirmingCommit((watch) =>
        db.transaction((opened: any) => {
          stopListening = listenToErrors(opened.session?.client);
          watch(opened.session?.client);
          return work(opened);
        }, settings),
      );
    } finally {
      stopListening();
    }
  };

  const driver = db.$client;
  const isSingleClient = hasQuery(driver) && "connection" in driver;
  return {
    pool: driver ?? db,
    mayBeSingle: isSingleClient,
    refuseOpenTransaction() {
      if (isSingleClient) refuseOpenTransaction(driver as PgClient);
    },
    transaction: (work) =>
      isSingleClient ? onIdleClient(driver as PgClient, () => transaction(work)) : transaction(work),
    // This stands in for the result of Drizzle's `sql` tag, which cannot be imported.
    query: (opened, sql, params) => opened.execute({ getSQL: () => ({ toQuery: () => ({ sql, params }) }) }),
  };
}

function knex(db: any, options: FencedOptions): Client {
  if (db.isTransaction) throw alreadyOpen();

  const settings = settingsOf(options);
  return {
    pool: db,
    transaction: (work) =>
      confirmingCommit((watch) => {
        const watchedWork = async (transaction: any) => {
          watch(await transaction.client.acquireConnection());
          await work(transaction);
        };
        return db.transaction(watchedWork, settings && { ...settings });
      }),
    query: (transaction, text, values) => transaction.raw(text.replaceAll(PLACEHOLDER, "?"), values),
  };
}

/** Each transaction has a fork of its own, so it starts with an empty identity map, and leaves that of `em` alone. */
function mikroOrm(em: any, options: FencedOptions): Client {
  if (em.isInTransaction()) throw alreadyOpen();

  const settings = settingsOf(options);
  const below = clientOf(clientBelow(em), {});
  return {
    pool: below.pool,
    // Its subscribers run around the commit.
    isApplicationCode: true,
    transaction: (work) =>
      confirmingCommit((watch) => {
        const watchedWork = async (fork: any) => {
          watch(await pgClientBelow(fork));
          await work(fork);
        };
        return em.fork({ disableTransactions: false }).transactional(watchedWork, { ...settings });
      }),
    query: (fork, text, values) => below.query(clientBelow(fork), text, values),
    // MikroORM would flush only at the commit, where a failure leaves the outcome in doubt.
    async settle(returned, fork) {
      const result = await returned;
      await fork.flush();
      return result;
    },
  };
}

/** Kysely exposes no client, so the result then has only the connection. */
async function pgClientBelow(em: any): Promise<any> {
  const transaction = clientBelow(em);
  if (transaction.client) return transaction.client.acquireConnection();
  return { connection: await transaction.getExecutor().provideConnection(pgConnectionOf) };
}

function kysely(db: any, options: FencedOptions): Client {
  if (db.isTransaction) throw alreadyOpen();

  const { isolationLevel, accessMode, ...others } = settingsOf(options) ?? {};
  const [unknown] = Object.keys(others);
  if (unknown) throw new TypeError(`Kysely's transactions have an isolationLevel and an accessMode, but no ${unknown}`);

  const transactionOn = async (connection: any, work: (transaction: any) => Promise<void>) => {
    let builder = connection.transaction();
    if (isolationLevel) builder = builder.setIsolationLevel(isolationLevel);
    if (accessMode) builder = builder.setAccessMode(accessMode);

    // Before `BEGIN`, a client that fails on the search for its connection cannot abort the transaction.
    const stopCatching = await connection.getExecutor().provideConnection(catchErrorsBehind);
    try {
      await builder.execute(work);
    } finally {
      stopCatching();
    }
  };

  return {
    pool: db,
    // Taking the connection separately tells a failed commit from a failure to give the connection back.
    transaction: (work) =>
      notingCommit((committed) =>
        db.connection().execute((connection: any) => transactionOn(connection, work).then(committed)),
      ),
    query(transaction, sql, parameters) {
      const query = { kind: "RawNode", sqlFragments: [sql], parameters: [] };
      return transaction.executeQuery({ sql, parameters, query, queryId: { queryId: "tenure" } });
    },
  };
}

/** Returns the words that follow `BEGIN`. */
function modesOf({ transaction = "" }: FencedOptions): string {
  if (typeof transaction === "string" && /^[a-z ,]*$/i.test(transaction)) return transaction;
  throw new TypeError('for this client, the option `transaction` is text such as "isolation level serializable"');
}

function settingsOf({ transaction }: FencedOptions): Record<string, unknown> | undefined {
  if (typeof transaction !== "string") return transaction as Record<string, unknown> | undefined;
  throw new TypeError("for this client, the option `transaction` is the object that its own transactions take");
}
