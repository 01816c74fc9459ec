import { StoreError, isPermanent, printable } from "../base/errors.js";
import type { ErrorContext, LeaseOptions } from "../base/options.js";
import { isInstance } from "../base/realms.js";

/** After this many failures in a row, a wait without an `onError` hook is reported. */
const FAILURES_TO_WARN = 3;

/** Makes the failures of one manager or election visible. */
export class ErrorReporter {
  #failures = 0;
  #refusalReported = false;

  succeeded(): void {
    this.#refusalReported = false;
    this.#failures = 0;
  }

  /** `retrying` says that the caller is still waiting, and learns of the failure in no other way. */
  failed(thrown: unknown, context: ErrorContext, onError: LeaseOptions["onError"], retrying: boolean): void {
    const error = isInstance(thrown, Error)
      ? thrown
      : new StoreError({ kind: "unknown" }, "the store failed", { cause: thrown });
    if (onError) {
      try {
        onError(error, context);
      } catch (mistake) {
        console.error("tenure: onError threw", mistake);
      }
    } else if (context.request === "renew" && isPermanent(error)) {
      if (this.#refusalReported) return;
      this.#refusalReported = true;
      console.warn(`tenure: the store refused to renew "${printable(context.lock)}": ${error.message}`);
    } else if (retrying && ++this.#failures === FAILURES_TO_WARN) {
      console.warn(`tenure: still trying to reach the store for "${printable(context.lock)}": ${error.message}`);
    }
  }
}
