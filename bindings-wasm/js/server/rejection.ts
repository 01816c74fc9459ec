// Why a request was not served, as far as the page may know.
import { StoreError, isPermanent } from "../base/errors.js";
import type { WireError } from "../stores/http/wire.js";

const STATUSES = {
  malformed: 400,
  version: 400,
  unsupported: 400,
  ttl: 400,
  reserved: 400,
  denied: 403,
  cross_site: 403,
  take_over_denied: 403,
  method: 405,
  not_takeable: 409,
  too_large: 413,
  content_type: 415,
  application: 500,
  store: 503,
};

/** Its message goes to the page, and its `cause` only to the application. */
export class Rejection extends Error {
  readonly status: number;
  readonly reply: WireError;

  constructor(
    code: keyof typeof STATUSES,
    message: string,
    options: Partial<Pick<WireError, "failure" | "permanent">> & ErrorOptions = {},
  ) {
    super(message, options);
    const { failure = "refused", permanent = failure === "refused" } = options;
    this.status = STATUSES[code];
    this.reply = { kind: "error", code, message, failure, permanent };
  }
}

/** Keeps only the class of a store's failure. */
export function storeFailed(cause: unknown): Rejection {
  const failure = cause instanceof StoreError ? cause.failure.kind : "unknown";
  return new Rejection("store", "the store failed; see the server's log", {
    failure,
    permanent: isPermanent(cause),
    cause,
  });
}

export function logError(error: unknown): void {
  console.error("tenure: the lock endpoint failed:", error);
}
