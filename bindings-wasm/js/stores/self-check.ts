// Checks a store's settings before it is used. The dialects in the module make the judgement.
import { sharedByCopies } from "../base/copies.js";
import { whenAborted } from "../base/abort.js";
import { StoreError, recogniseCopies } from "../base/errors.js";
import { duringFirstConnect } from "../runtime/first-connect.js";
import { SharedRun } from "../runtime/shared-run.js";
import { warnOfUnknown } from "../base/unknown-options.js";
import { httpKind } from "./failures.js";

/** Options that every built-in store takes. */
export interface StoreOptions {
  /**
   * Receives each warning once: settings that weaken the guarantees or that the server does not reveal, and URL options
   * that have no effect. Default: `console.warn`, once per process for each message.
   */
  onWarning?: ((message: string) => void) | undefined;
}

export type Warn = (message: string) => void;

const printed = new Set<string>();

/** Returns a function that reports each distinct message once. */
export function warner({ onWarning }: StoreOptions): Warn {
  const seen = onWarning ? new Set<string>() : printed;
  return (message) => {
    if (seen.has(message)) return;
    warnEachTime({ onWarning }, message);
    seen.add(message);
  };
}

/** `isPlanned` returns whether `tenure/testing` has caused a warning on purpose. */
const hook = /* @__PURE__ */ sharedByCopies<{ isPlanned?: (message: string) => boolean }>("warningHook", {});

/** Keeps the warnings that pass `test` from the console. @internal */
export function hideWarnings(test: (message: string) => boolean): void {
  hook.isPlanned = test;
}

/** Reports an event, which unlike a setting is worth a warning each time. */
export function warnEachTime({ onWarning }: StoreOptions, message: string): void {
  if (onWarning) onWarning(message);
  else if (!hook.isPlanned?.(message)) console.warn(`tenure: ${message}`);
}

/** Returns the `warner` of a new store, after warning about options other than `onWarning` and the `known` ones. */
export function storeWarner(options: StoreOptions, known: string[]): Warn {
  const warn = warner(options);
  warnOfUnknown(options, ["onWarning", ...known], warn);
  return warn;
}

/** Returns whether an HTTP status means that the same request may succeed later. */
export function isTemporary(status: number): boolean {
  return status === 408 || status === 429 || (status >= 500 && status !== 501);
}

/** What a check found: one line for each concern, starting with its level (see src/settings.rs). */
export interface Findings {
  concerns: string;
  /** The HTTP status of a response that failed temporarily, which leaves the check incomplete. */
  failedWith?: number | undefined;
  /** Called if the server passes. */
  passed?: () => void;
}

type Run = (signal: AbortSignal) => Promise<Findings>;

/** The refusal of a standby or replica. */
class NotPrimary extends StoreError {}
recogniseCopies({ NotPrimary });

/** Makes the refusal of a standby or replica temporary, for a caller whose wait has an end. Keeps other errors. */
export function outlastingFailover(error: unknown): unknown {
  if (!(error instanceof NotPrimary)) return error;
  return new StoreError({ kind: "refused", permanent: false }, error.message, { kind: error.kind });
}

/** The check of one store. Only a pass is remembered: after a refusal or a failure, the next request checks again. */
export class SelfCheck {
  readonly #warn: Warn;
  readonly #connectTimeout: number;
  readonly #passed = new WeakSet<object>();
  readonly #running = new WeakMap<object, SharedRun>();
  #everPassed = false;

  constructor(warn: Warn, connectTimeout: number) {
    this.#warn = warn;
    this.#connectTimeout = connectTimeout;
  }

  hasPassed(connection: object = this): boolean {
    return this.#passed.has(connection);
  }

  /** Makes the next request check `connection` again. */
  forget(connection: object): void {
    this.#passed.delete(connection);
  }

  /** Passes on a request's wait for a part of the connect, which fails when `signal` aborts. */
  connecting<T>(waiting: Promise<T>, signal: AbortSignal): Promise<T> {
    return this.#everPassed ? waiting : duringFirstConnect(waiting, signal, this.#connectTimeout);
  }

  /**
   * Resolves once `connection` has passed; concurrent callers share one `run`. HTTP stores have no `connection`. `spent`
   * is how much of the connect timeout it took to open, in ms.
   */
  async ensure(signal: AbortSignal | undefined, run: Run, connection: object = this, spent = 0): Promise<void> {
    if (this.#passed.has(connection)) return;
    const running = this.#running.get(connection) ?? new SharedRun(this.#connectTimeout);
    this.#running.set(connection, running);

    const check = async () => {
      await this.#judge(run, AbortSignal.timeout(Math.max(this.#connectTimeout - spent, 0)));
      this.#passed.add(connection);
    };
    const done = running.until(() => this.hasPassed(connection), check);
    await (signal ? this.connecting(unlessAborted(signal, timedOut, done), signal) : done);
  }

  async #judge(run: Run, signal: AbortSignal): Promise<void> {
    const findings = await unlessAborted(signal, timedOut, run(signal)).catch((error: unknown) => {
      if (!(error instanceof StoreError) || error.failure.kind !== "unknown") throw error;
      // The caller's own request was not sent, whatever became of the check.
      throw new StoreError({ kind: "notSent" }, error.message, {
        cause: error.cause,
        kind: error.kind,
        code: error.code,
      });
    });
    const lines = findings.concerns.split("\n").filter(Boolean);
    const refusal = lines.find((line) => !line.startsWith("w"));
    if (refusal) {
      // A primary that became a replica is in a failover, which waiters outlast.
      const isReplica = refusal.startsWith("r");
      const permanent = !(this.#everPassed && isReplica);
      throw new (isReplica ? NotPrimary : StoreError)({ kind: "refused", permanent }, refusal.slice(1), {
        kind: "unsafe_settings",
      });
    }
    if (findings.failedWith) throw checkFailed(findings.failedWith);
    findings.passed?.();
    for (const line of lines) this.#warn(line.slice(1));
    this.#everPassed = true;
  }
}

/** Returns the error for a query of a check that got a temporary HTTP status. */
export function checkFailed(status: number): StoreError {
  const message = `the store's settings could not be checked: HTTP status ${status}`;
  return new StoreError({ kind: "notSent" }, message, { kind: httpKind(status), code: `${status}` });
}

function timedOut(): StoreError {
  return new StoreError({ kind: "notSent" }, "the store did not answer the check of its settings in time", {
    kind: "unreachable",
  });
}

/** Waits for `awaited`, or throws `late()` once the signal aborts. */
export async function unlessAborted<T>(signal: AbortSignal, late: () => unknown, awaited: Promise<T>): Promise<T> {
  let unlisten!: () => void;
  const aborted = new Promise<never>((_, reject) => (unlisten = whenAborted(signal, () => reject(late()))));
  return Promise.race([aborted, awaited]).finally(unlisten);
}
