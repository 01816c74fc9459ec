import { derivedName } from "../../wasm/access.js";
import { type Closable, closable } from "../../base/lifetime.js";
import { wasm } from "../../wasm/module.js";
import type { Call, Store } from "../../base/store.js";
import type { Reply } from "../../base/vocabulary.js";
import type { PostgresLock } from "../../generated/types.js";
import { isOverload } from "../backlog.js";
import { Batcher, type SendBatch } from "../batcher.js";
import { toSight } from "../converse.js";
import { holdersIn } from "../holders.js";
import { type PermitBackend, openPermit } from "../permit.js";
import { type Reservable, acquireInTurn } from "../reservations.js";
import { SelfCheck, type StoreOptions, storeWarner } from "../self-check.js";
import { hasTimedOut } from "../timeouts.js";
import { type PostgresClient, databaseOf } from "./database.js";
import { postgresHolders } from "./holders.js";
import type { PostgresJs } from "./postgres-js.js";
import { connectTimeoutOf, timeoutWarning } from "./timeouts.js";
import { isPgPool } from "./pool.js";
import { wakeUpsOf } from "./wake-ups.js";

/** How long the record of a period may wait for its row beside the renewals, in µs. Its caller then tries again. */
const ROW_TIMEOUT = 500_000;

/** The most requests in one statement. */
const BATCH_CAPACITY = 64;

/** A store in PostgreSQL's lease table. */
export interface PostgresStore extends Store {
  /**
   * Creates Tenure's tables and functions in the first schema of the search path, as `tenure store init` does. It can
   * be called repeatedly and concurrently, and keeps existing data.
   */
  init(): Promise<void>;
}

/**
 * Returns a store that keeps leases in a PostgreSQL table, through your `pg` Pool, anything with its `query`, or the
 * `sql` of postgres.js. The tables must exist: see `init`. The server's settings are checked before the first lock, and
 * a standby is refused.
 *
 * These clients are refused: the `sql` of `sql.begin`, postgres.js with `transform.row`, and `pg` with `binary: true`.
 */
export function postgres(client: PostgresClient | PostgresJs, options: StoreOptions = {}): PostgresStore & Closable {
  const database = databaseOf(client);
  database.hasStore = true;
  const warn = storeWarner(options, []);
  const connectTimeout = connectTimeoutOf(client);
  const check = new SelfCheck(warn, connectTimeout);
  const { waiters, mark, releasing } = wakeUpsOf(client, database, warn, connectTimeout);

  const sender = (timeout: Pick<Call, "signal">, starts: boolean) => (text: string, values: unknown[]) =>
    database.autocommit(text, values, timeout, starts).catch((error: unknown) => {
      if (!hasTimedOut(timeout.signal) || isOverload(error)) throw error;
      const warning = timeoutWarning(client, error);
      if (warning) warn(`a request to PostgreSQL timed out, and ${warning}`);
      waiters?.resubscribe();
      throw error;
    });
  const readSettings = async (signal: AbortSignal) => {
    const concerns = await database.run("postgres_settings", undefined, sender({ signal }, true));
    await database.probeLeaseTable({ signal });
    await database.prepareSpare({ signal });
    return { concerns };
  };
  const isPrepared = () => check.hasPassed() && !database.mustPrepareSpare;
  const prepare = async ({ signal }: Call) => {
    const hadPassed = check.hasPassed();
    await check.ensure(signal, readSettings);
    // The tables may have been created since the check.
    if (hadPassed) await database.prepareSpare({ signal });
  };

  const sendBatch: SendBatch<PostgresLock, Reply> = (questions, call) =>
    database.run("postgres_batch", questions, sender(call, call.request?.kind === "acquire"));
  // Any other client may choose its connection by the caller's asynchronous context.
  const batcher = isPgPool(client)
    ? new Batcher({ capacity: BATCH_CAPACITY, keepsOrder: false }, sendBatch)
    : undefined;
  const send: Reservable["send"] = (call, request, seniority) => {
    const question = { lock: call.lock, request, seniority };
    const alone = () => database.run("postgres_lock", question, sender(call, request.kind === "acquire"));
    return batcher?.run(question, call, (reply) => reply ?? alone()) ?? alone();
  };
  const reservable: Reservable = {
    waiters,
    payload: (lock) => wasm().postgres_payload(lock),
    send,
  };

  const profile = { waiting: waiters ? "pollAndWatch" : "poll", quantum: 1 } as const;
  const locks = (operation: "postgres_lock" | "postgres_reader"): Store => ({
    ...profile,
    async ask(call) {
      const { lock, request } = call;
      if (request.kind === "watch") {
        waiters?.watch(wasm().postgres_payload(lock), call.hint, call.signal, operation === "postgres_reader");
        await mark(call);
        return { kind: "watching" };
      }
      const starts = request.kind === "acquire";
      if (starts && !isPrepared()) await prepare(call);
      if (starts) waiters?.listen();
      if (starts && operation === "postgres_lock") return acquireInTurn(reservable, call);
      const reply =
        operation === "postgres_lock"
          ? send(call, request)
          : database.run(operation, { lock, request }, sender(call, starts));
      return request.kind === "release" ? releasing(reply, () => [lock]) : reply;
    },
  });

  const permits: PermitBackend = {
    ...profile,
    waiters,
    payload: (lock) => wasm().postgres_payload(lock),
    mark,
    async send(call, permit) {
      const { lock, request } = call;
      const starts = request.kind === "acquire";
      if (starts && !isPrepared()) await prepare(call);
      const reply = database.run("postgres_permit", { lock, request, permit }, sender(call, starts));
      if (request.kind !== "release") return reply;
      const number = permit.granted?.slot?.number ?? permit.first;
      return releasing(reply, () => [lock, derivedName(lock, { kind: "slot", number })]);
    },
  };

  const exclusive = locks("postgres_lock");
  const store: PostgresStore = {
    ...exclusive,
    init: () => database.run("postgres_init", undefined, (text) => database.script(text)),
    backend: { postgres: database, check: (signal) => check.ensure(signal, readSettings) },
    holders: holdersIn(postgresHolders(database), exclusive.ask),
    isTaken: (lock, timeout) => database.run("postgres_taken", lock, sender(timeout, true)),
    sharing: {
      readers: locks("postgres_reader"),
      hasReaderList: true,
      permits: { beside: exclusive.ask, open: (...permit) => openPermit(permits, ...permit) },
      turnstile: {
        hasReaders: (lock, timeout) => database.run("postgres_shared", lock, sender(timeout, true)),
        readersHaveNoHolder: false,
      },
    },
    raiseFence(resource, token, signal) {
      const timeout = database.carriesRenewals ? ROW_TIMEOUT : undefined;
      return database.run("postgres_fence", { resource, token, timeout }, sender({ signal }, false));
    },
    leaders: {
      async proclaim(lock, leader, value, signal) {
        await database.run("postgres_leader", { lock, leader, value }, sender({ signal }, false));
      },
      async look(lock, signal) {
        await check.ensure(signal, readSettings);
        return toSight(await database.run("postgres_leader", { lock, value: "" }, sender({ signal }, false)));
      },
    },
  };
  return closable(store, () => {
    waiters?.close();
    database.closeSpare();
  });
}
