// Tells the errors that a pause may cause from those that fail a test.
import { LeaseLostError, recogniseCopies } from "../base/errors.js";
import { StaleTokenError } from "../wasm/fence.js";
import { sqlStateOf } from "../stores/postgres/sqlstate.js";
import { FenceTimeoutError } from "../fenced/errors.js";
import type { ErrorKind } from "./types.js";

/** The SQLSTATE of `tenure_admit` for a stale token. */
const STALE_TOKEN_STATE = "TN001";

/** A chain of causes can be a cycle. */
const MAX_CAUSES = 20;

/** An exploration has found a fault, or has not tested everything. */
export class ExplorationError extends Error {
  override readonly name = "ExplorationError";

  /** @internal */
  constructor(
    message: string,
    /** The schedule that failed, for the option of this name, if the failure belongs to one. */
    readonly replay: string | undefined,
    options?: { cause?: unknown },
  ) {
    super(message, options);
  }
}

recogniseCopies({ ExplorationError });

/** Returns the kind of outcome that `error` is or wraps, if any. @internal */
export function kindOf(error: unknown): ErrorKind | undefined {
  let cause = error;
  for (let depth = 0; depth < MAX_CAUSES; depth++) {
    if (cause instanceof StaleTokenError || sqlStateOf(cause) === STALE_TOKEN_STATE) return "stale_token";
    if (cause instanceof LeaseLostError) return "lease_lost";
    if (cause instanceof FenceTimeoutError) return "fence_timeout";
    // `await using` wraps the block's own error in this after a loss, which must not excuse it.
    if (isSuppressed(cause)) return kindOf(cause.error) && kindOf(cause.suppressed);
    cause = (cause as Error | undefined)?.cause;
  }
  return undefined;
}

/** Compilers bring their own class for runtimes that lack it. */
function isSuppressed(error: unknown): error is SuppressedError {
  return (error as Error | undefined)?.name === "SuppressedError";
}

/** @internal */
export function describeError(error: unknown): string {
  const { name, message } = Object(error) as Partial<Error>;
  return typeof message === "string" ? `${name ?? "Error"}: ${message}` : describeValue(error);
}

/** Only a primitive value is shown. @internal */
export function describeValue(value: unknown): string {
  if (value === undefined || (value !== null && Object(value) === value)) return "";
  return typeof value === "string" ? JSON.stringify(value) : String(value);
}
