// Lets `tenure/testing` follow the steps of a fenced call.
import { sharedByCopies } from "../base/copies.js";
import type { FenceOffer, Stage } from "../generated/types.js";
import type { Client } from "./clients.js";

/** Follows one call. @internal */
export interface Observer {
  /** The call is about to join `queue`, and waits for this first. */
  starting(queue: object, stage: Stage): Promise<void>;
  /** Returns the client for one of the call's transactions. */
  watch(client: Client, stage: Stage): Client;
  /** The call has had its turn, and has left its queue. */
  ended(): void;
}

/** Returns the observer for a call with these claims, if it has one. */
type ObserverOf = (claims: readonly FenceOffer[]) => Observer | undefined;

/** @internal */
export const fencedHook = /* @__PURE__ */ sharedByCopies<{ observerOf?: ObserverOf }>("fencedHook", {});
