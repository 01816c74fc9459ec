// Keeps a restarted server from granting a lock that it has forgotten. The rules are those of the dialect's `restart`.
import { StoreError, isPermanent } from "../../base/errors.js";
import type { Micros } from "../../base/vocabulary.js";
import type { HeldBack } from "../../generated/types.js";
import { duringFirstConnect } from "../../runtime/first-connect.js";
import { SharedRun } from "../../runtime/shared-run.js";
import { wasm } from "../../wasm/module.js";
import { timedOut } from "../failures.js";
import { type Warn, unlessAborted } from "../self-check.js";
import type { Connection, Timeout, Transport } from "./transport.js";

/** Runs the check with a `run_id` that the client `knew`. Resolves to the reply, unless the server hides its run. */
export type SendCheck = (
  connection: Connection,
  knew: string | undefined,
  timeout: Timeout,
) => Promise<string | undefined>;

/** What is known about the server behind one connection. */
interface Check {
  readonly running: SharedRun;
  /** Whether the client knew a run before it had this connection. */
  readonly isReconnection: boolean;
  isDone: boolean;
  /** Set while requests may have to wait. `at` is when the reply arrived, in ms. */
  reply: { text: string; at: number } | undefined;
}

/** The first run that each client has seen. Any other proves a restart, even if the server has lost its keys. */
const firstRuns = new WeakMap<Transport, { id: string; connection: Connection }>();

/** The restart checks of one store. */
export class Restarts {
  readonly #transport: Transport;
  readonly #send: SendCheck;
  readonly #warn: Warn;
  readonly #checks = new WeakMap<Connection, Check>();
  #wasEverChecked = false;

  constructor(transport: Transport, send: SendCheck, warn: Warn) {
    this.#transport = transport;
    this.#send = send;
    this.#warn = warn;
  }

  /** Notes a `run_id` that the server has reported. */
  saw(connection: Connection, id: string | undefined): void {
    if (id && !firstRuns.has(this.#transport)) firstRuns.set(this.#transport, { id, connection });
  }

  /**
   * Call it before each request, which does not wait for it. After a reconnection it starts the check, because this may
   * be the only client that can tell the others of a restart.
   */
  using(connection: Connection, timeout: Timeout): void {
    const check = this.#checkOf(connection);
    if (!check.isReconnection || check.isDone) return;

    // After a failure, the next request repeats it.
    this.#run(connection, timeout).catch(() => {});
  }

  isChecked(connection: Connection): boolean {
    return this.#checkOf(connection).isDone;
  }

  /**
   * Resolves once `connection` is checked, or fails as a request that was not sent. The check has the timeout of the
   * request that starts it, so that a silent connection is given up as early as without it.
   */
  ensure(connection: Connection, timeout: Timeout): Promise<void> {
    const { signal } = timeout;
    const waiting = unlessAborted(signal, () => timedOut("Redis", false), this.#run(connection, timeout));
    return this.#wasEverChecked ? waiting : duringFirstConnect(waiting, signal, this.#transport.connectTimeout);
  }

  /** Throws if a request that may start a lease for `ttl` must not be sent on a checked `connection` yet. */
  holdBack(connection: Connection, ttl: Micros): void {
    const check = this.#checkOf(connection);
    if (!check.reply) return;

    const { text: reply, at } = check.reply;
    // A step of the wall clock must not shorten the wait.
    const elapsed = Math.max(Math.floor((performance.now() - at) * 1_000), 0);
    const heldBack = (term: Micros): HeldBack | undefined => wasm().redis_hold_back({ reply, elapsed, ttl: term });
    const held = heldBack(ttl);
    if (held) {
      // With its ID, each restart gets a warning of its own.
      this.#warn(`${held.message} (run_id ${runIdIn(reply)}…)`);
      throw new StoreError(held.failure, held.message, { kind: "unreachable" });
    }

    if (!heldBack(Infinity)) check.reply = undefined;
  }

  #checkOf(connection: Connection): Check {
    let check = this.#checks.get(connection);
    if (check) return check;

    const running = new SharedRun(this.#transport.connectTimeout);
    const first = firstRuns.get(this.#transport);
    const isReconnection = first !== undefined && first.connection !== connection;
    check = { running, isReconnection, isDone: false, reply: undefined };
    this.#checks.set(connection, check);
    return check;
  }

  #run(connection: Connection, timeout: Timeout): Promise<void> {
    const check = this.#checkOf(connection);
    const work = async () => {
      const text = await this.#send(connection, firstRuns.get(this.#transport)?.id, timeout).catch(skipIfRefused);
      if (text) {
        check.reply = { text, at: performance.now() };
        this.saw(connection, runIdIn(text));
      }

      check.isDone = true;
      this.#wasEverChecked = true;
    };
    return check.running.until(() => check.isDone, work);
  }
}

function runIdIn(reply: string): string | undefined {
  return reply.split(" ")[1];
}

function skipIfRefused(error: unknown): undefined {
  if (isPermanent(error)) return undefined;
  if (!(error instanceof StoreError)) throw error;

  // The caller's own request was not sent, whatever became of the check.
  const { message, cause, kind, code } = error;
  throw new StoreError({ kind: "notSent" }, message, { cause, kind, code });
}
