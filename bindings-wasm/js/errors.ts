import type { DenyReason, Failure, LossReason } from "./vocabulary.js";

/** Why a lease ended. `broken` indicates a bug in Tenure. */
export type EndReason = LossReason | "released" | "broken";

const endReasons: Record<EndReason, string> = {
  expired: "it could not be renewed in time",
  gone: "the store does not know it any more",
  sessionLost: "the session with the store ended",
  sessionUnknown: "the session with the store may have ended",
  clockWentBack: "this host's clock went back",
  released: "it was released",
  broken: "its machine failed",
};

/** The lease has ended or cannot be renewed. Stop the work that it protects. */
export class LeaseLostError extends Error {
  override readonly name = "LeaseLostError";

  constructor(
    readonly lock: string,
    readonly reason: EndReason,
    options?: ErrorOptions,
  ) {
    super(`the lease of "${lock}" is over: ${endReasons[reason]}`, options);
  }
}

const denyReasons: Record<DenyReason["kind"], string> = {
  inUse: "its machine is in use",
  busy: "somebody else has it",
  failed: "the store did not give it",
  tooLate: "it was granted so late that too little of the term was left: ask for a longer ttl",
  cancelled: "the waiting was given up",
  sessionLost: "the session with the store ended",
  clockWentBack: "this host's clock went back",
};

/** The lease was not acquired, and the attempt was cleaned up. `cause` is the store's error, if there was one. */
export class LeaseDeniedError extends Error {
  override readonly name = "LeaseDeniedError";

  constructor(
    readonly lock: string,
    readonly reason: DenyReason["kind"],
    options?: ErrorOptions,
  ) {
    const cause = options?.cause instanceof Error ? `: ${options.cause.message}` : "";
    super(`no lease of "${lock}": ${denyReasons[reason]}${cause}`, options);
  }
}

/** A request to a store failed. `failure` says whether the store may have executed it. */
export class StoreError extends Error {
  override readonly name = "StoreError";

  constructor(
    readonly failure: Failure,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}
