import { isInstance } from "./realms.js";
import type { DenyReason, Failure, LossReason } from "./vocabulary.js";

/** Why a lease ended. `broken` indicates a bug in Tenure. */
export type EndReason = LossReason | "released" | "broken";

const endReasons: Record<EndReason, string> = {
  expired: "it could not be renewed in time",
  gone: "the store no longer has it",
  sessionLost: "the session with the store ended",
  sessionUnknown: "the session with the store may have ended",
  clockWentBack: "this host's clock went backwards",
  released: "it was released",
  broken: "its machine failed",
};

/** The lease has ended or cannot be renewed. Stop the work that it protects. */
export class LeaseLostError extends Error {
  override readonly name = "LeaseLostError";
  /** How many fenced transactions of the lease have committed. It is final once the lease's request has rejected. */
  readonly committed: number = 0;
  /** Whether another fenced transaction of the lease may have committed, or is still open and may commit. */
  readonly commitUnknown: boolean = false;

  constructor(
    readonly lock: string,
    readonly reason: EndReason,
    options?: { cause?: unknown },
  ) {
    super(`the lease of "${printable(lock)}" has ended: ${endReasons[reason]}`, options);
    hideSecretName(this);
  }
}

/** The lease was released because its holder reached the limit `atMost`. */
export class TimeLimitError extends LeaseLostError {
  constructor(
    lock: string,
    readonly atMost: number,
  ) {
    super(lock, "released");
    this.message = `the lease of "${printable(lock)}" has ended: it may be held for at most ${atMost} ms`;
  }
}

const denyReasons: Record<DenyReason["kind"], string> = {
  inUse: "its state machine is already in use",
  busy: "another client holds it",
  failed: "the store did not grant it",
  tooLate: "it was granted too late to be used: use a longer ttl",
  cancelled: "the wait was cancelled",
  sessionLost: "the session with the store ended",
  clockWentBack: "this host's clock went backwards",
};

/** The lease was not acquired, and the attempt was cleaned up. `cause` is the store's error, if there was one. */
export class LeaseDeniedError extends Error {
  override readonly name = "LeaseDeniedError";

  constructor(
    readonly lock: string,
    readonly reason: DenyReason["kind"],
    options?: { cause?: unknown },
  ) {
    const cause = isInstance(options?.cause, Error) ? `: ${options.cause.message}` : "";
    super(`cannot acquire "${printable(lock)}": ${denyReasons[reason]}${cause}`, options);
    hideSecretName(this);
  }
}

/**
 * What kind of problem a `StoreError` reports. More kinds may be added.
 *
 * `unreachable` and `overloaded` are retried, unless your client is closed. `unsafe_settings` is retried only for a
 * replica, and for `other`, see `failure`. The rest are permanent. A browser does not reveal why a request failed, so
 * there an untrusted certificate is `unreachable`.
 */
export type StoreErrorKind =
  | "unreachable"
  | "tls"
  | "authentication"
  | "permission"
  | "not_initialised"
  | "unsafe_settings"
  | "invalid_address"
  | "overloaded"
  | "other";

/** A request to a store failed. `failure` says whether the store may have executed it. */
export class StoreError extends Error {
  override readonly name = "StoreError";
  readonly kind: StoreErrorKind;
  /** The server's own error code, such as `WRONGPASS` or `42P01`, or else the socket's. */
  readonly code: string | undefined;

  constructor(
    readonly failure: Failure,
    message: string,
    options?: { cause?: unknown; kind?: StoreErrorKind | undefined; code?: string | undefined },
  ) {
    super(message, options);
    this.kind = options?.kind ?? "other";
    this.code = options?.code;
  }
}

/** A request ended with HTTP status 401 or 403. That ends a wait, even if a part of it was executed. @internal */
export class AccessDenied extends StoreError {}

recogniseCopies({ LeaseLostError, TimeLimitError, LeaseDeniedError, StoreError, AccessDenied });

/**
 * Makes `instanceof` accept the errors of another copy of the package, such as its CommonJS build beside its ES build.
 * @internal
 */
export function recogniseCopies(classes: Record<string, { prototype: Error }>): void {
  for (const [name, Class] of Object.entries(classes)) {
    const mark = Symbol.for(`tenure.${name}`);
    Object.defineProperty(Class.prototype, mark, { value: true });
    Object.defineProperty(Class, Symbol.hasInstance, {
      // A subclass inherits this method.
      value(this: typeof Class, error: unknown) {
        return this === Class ? mark in Object(error) : this.prototype.isPrototypeOf(error as object);
      },
    });
  }
}

const CLOSED = "its manager or store was closed";

/** Returns the error of a request that `close` has ended or that comes after it. @internal */
export function closedError(lock: string): LeaseDeniedError {
  const error = new LeaseDeniedError(lock, "cancelled");
  error.message = `cannot acquire "${printable(lock)}": ${CLOSED}`;
  return error;
}

/** Returns the error of a lease that `close` has ended. @internal */
export function abandonedError(lock: string): LeaseLostError {
  const error = new LeaseLostError(lock, "sessionLost");
  error.message = `the lease of "${printable(lock)}" has ended: ${CLOSED}`;
  return error;
}

/** Returns whether `error` says that a retry cannot succeed. @internal */
export function isPermanent(error: unknown): error is StoreError {
  return error instanceof StoreError && error.failure?.kind === "refused" && error.failure.permanent;
}

/** How many characters of a name a message quotes. */
const MAX_QUOTED = 200;

/** Returns a lock's name for a message, or the start of a long one. @internal */
export function printable(lock: string): string {
  const text = sanitised(lock);
  return text.length > MAX_QUOTED ? `${text.slice(0, MAX_QUOTED).replace(/\p{Cs}$/u, "")}...` : text;
}

/**
 * Returns all of a text for a message. A store's URL may have been passed as a name by mistake, so anything that could
 * be a credential is left out. Characters that control a terminal, or break or reorder a line, are escaped.
 * @internal
 */
export function sanitised(text: string): string {
  const hidden = `${text}`
    .replace(/:\/\/.*@/s, "://***@")
    .replace(/(:\/\/[^?#]*[?#]).+/s, "$1***")
    .replace(/\b(password|passwd|pwd|secret|sig|\w*(?:account|access)key)\s*=.+/is, "$1=***");
  return hidden.replace(/[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, (character) => {
    const code = character.charCodeAt(0).toString(16);
    return code.length > 2 ? `\\u${code.padStart(4, "0")}` : `\\x${code.padStart(2, "0")}`;
  });
}

/** Loggers print an error's enumerable properties. */
function hideSecretName(error: Error & { lock: string }): void {
  if (sanitised(error.lock) !== error.lock) Object.defineProperty(error, "lock", { enumerable: false });
}

/**
 * Returns the reason of an aborted signal. Callers compare it by identity, so the store's last error is attached to that
 * same object, unless it has a cause already.
 * @internal
 */
export function abortReason({ reason }: AbortSignal, cause: unknown): unknown {
  if (cause !== undefined && cause !== reason && Object(reason) === reason && !("cause" in reason)) {
    Reflect.defineProperty(reason, "cause", { value: cause, writable: true, configurable: true });
  }
  return reason;
}
