// Holds back a client's statements while one of their tables is locked, as by `VACUUM FULL`. A statement cannot limit
// that wait itself, so each one that timed out would leave a backend behind. The probes are the dialect's.
import { StoreError } from "../../base/errors.js";
import type { TableProbe } from "../../generated/types.js";
import { wasm } from "../../wasm/module.js";
import { type Call, onAbort } from "../../base/store.js";
import type { Urgency } from "../backlog.js";
import { timedOut } from "../failures.js";
import { hasTimedOut } from "../timeouts.js";
import { LOCKED } from "./server-errors.js";
import { sqlStateOf } from "./sqlstate.js";

type Timeout = Pick<Call, "signal">;

/** Sends a query without parameters, and rejects when its request times out. */
type Send = (text: string, urgency: Urgency) => Promise<unknown>;

/** A probe in flight, whose result other requests share. */
interface Shared {
  /** It is also `false` if the probe ends without a result. */
  readonly isLocked: Promise<boolean>;
  readonly started: number;
}

/** @internal */
export const LEASE_TABLE: string = "tenure_v1_lease";

/** The age in ms at which a probe is overdue. The server waits for 500 ms at most. */
const OVERDUE = 1_000;

/** The tables that must pass a probe before a client uses them again. @internal */
export class TableGate {
  /** A new client has doubts too, because short-lived processes would otherwise each leave a backend behind. */
  readonly #doubts = new Set([LEASE_TABLE]);
  readonly #probes = new Map<string, Shared>();
  /** Whether no probe has been sent yet. */
  #isNew = true;
  /** Whether a probe has ever passed, which shows that the client can run one. */
  #canProbe = false;

  /** Returns whether `statement` must not be sent before it has passed. */
  holdsBack(statement: string): boolean {
    return this.#doubts.size > 0 && probesOf(statement).some(({ table }) => this.#doubts.has(table));
  }

  /**
   * Doubts the tables of a statement that has failed, if it may have been waiting for one of them. Do not call this if
   * the same request has just passed: on a slow link, each retry would then spend its time on a probe, and time out too.
   */
  failed(statement: string, error: unknown): void {
    if (!mayHaveWaited(error)) return;
    for (const { table } of probesOf(statement)) this.#doubts.add(table);
  }

  /** Drops the doubts about a statement or a probe that was only slow, so that the retry needs no time for a probe. */
  answeredLate(statement: string): void {
    for (const { table } of probesOf(statement)) this.#doubts.delete(table);
  }

  /** Rejects if one of the statement's tables is in doubt, and turns out to be locked. */
  async pass(statement: string, timeout: Timeout, send: Send): Promise<void> {
    const isNew = this.#isNew;
    for (const probe of probesOf(statement, isNew)) {
      try {
        await this.#lift(probe, timeout, send);
      } catch (error) {
        // The probe may be queued behind a statement that waits for the table.
        const isSuspect = !isNew && hasTimedOut(timeout.signal);
        throw notSent(error, isSuspect ? `: check the network, and whether the table ${probe.table} is locked` : "");
      }
    }
  }

  async #lift(probe: TableProbe, timeout: Timeout, send: Send): Promise<void> {
    // Another request's probe may end without a result.
    while (this.#doubts.has(probe.table)) {
      const shared = this.#probes.get(probe.table);
      const isLocked = await (shared ? this.#join(probe, shared, timeout) : this.#start(probe, send));
      if (isLocked) {
        throw new StoreError({ kind: "refused", permanent: false }, probe.message, {
          kind: "overloaded",
          code: LOCKED,
        });
      }
    }
  }

  #start(probe: TableProbe, send: Send): Promise<boolean> {
    const own = this.#isLocked(probe, send).finally(() => this.#forget(probe, shared));
    const shared = { isLocked: own.catch(() => false), started: performance.now() };
    this.#probes.set(probe.table, shared);
    return own;
  }

  #join(probe: TableProbe, shared: Shared, timeout: Timeout): Promise<boolean> {
    return new Promise((resolve, reject) => {
      const settle = onAbort(timeout, () => {
        // Its connection may have gone silent, and its request may have much more time than this one.
        if (performance.now() - shared.started > OVERDUE) this.#forget(probe, shared);
        reject(timedOut("PostgreSQL", false));
      });
      void shared.isLocked.then(resolve).then(settle);
    });
  }

  #forget({ table }: TableProbe, shared: Shared): void {
    if (this.#probes.get(table) === shared) this.#probes.delete(table);
  }

  async #isLocked({ table, text }: TableProbe, send: Send): Promise<boolean> {
    this.#isNew = false;
    try {
      // Renewals may be waiting for this probe's result.
      await send(text, table === LEASE_TABLE ? "renewal" : "other");
      this.#canProbe = true;
    } catch (error) {
      if (error instanceof StoreError) throw error;

      const state = sqlStateOf(error);
      if (state === LOCKED) return true;
      // The statement itself explains an error of class 42, such as a missing table. Others say nothing about the lock.
      if (this.#canProbe && !state.startsWith("42")) throw error;
    }
    this.#doubts.delete(table);
    return false;
  }
}

function probesOf(statement: string, isFirst = false): TableProbe[] {
  return wasm().postgres_probes(statement, isFirst);
}

function mayHaveWaited(error: unknown): boolean {
  if (error instanceof StoreError) return error.failure.kind === "unknown";
  // 57014 is the application's `statement_timeout`, or its client's cancel.
  return ["", LOCKED, "57014"].includes(sqlStateOf(error));
}

/** Converts an error for which the server gave no reply. Only the probe may have been executed, and it changes nothing. */
function notSent(error: unknown, advice: string): unknown {
  if (!(error instanceof StoreError) || error.failure.kind === "refused") return error;
  const { message, kind, code, cause } = error;
  return new StoreError({ kind: "notSent" }, message + advice, { kind, code, cause });
}
