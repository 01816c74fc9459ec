import type { ElectionInput, ElectionOutput } from "./election-vocabulary.js";
import type { Machine } from "./machine.js";
import type { Config, Micros, Reply, Request } from "./vocabulary.js";

/** One request about one lock, as passed to a store. */
export interface Call {
  lock: string;
  request: Request;
  /** Aborts when the request times out, or for `watch`, when hints are not needed any more. */
  signal: AbortSignal;
  /** Reports that the lock may have become free. A store calls it after a `watch` request. */
  hint(): void;
}

/** A backend that keeps locks. */
export interface Store {
  /** How clients wait for a held lock. Default: `poll`. */
  readonly waiting?: "poll" | "pollAndWatch" | "queue";
  /** The resolution of the store's clock. Default: 1 ms. */
  readonly quantum?: Micros;
  /**
   * Executes a request. Throw a `StoreError` to report whether a failed request may have been executed. After any other
   * error, Tenure assumes that it may have been.
   */
  ask(call: Call): Promise<Reply>;
  /** What runs there, if it is no `Lease`. @internal */
  machine?(config: Config, instance: number): Machine<ElectionInput, ElectionOutput>;
  /** How leaders and their values are asked about, where there is a place for them. @internal */
  readonly leaders?: Leaders;
}

/** @internal */
export interface Leaders {
  dialect: "redis_leader_resp" | "redis_leader_rest";
  exchange(body: Uint8Array, signal: AbortSignal): Promise<Uint8Array>;
}

/** Creates a custom store from an implementation of `Store.ask`. Waiters poll it. */
export function fromFunction(ask: Store["ask"]): Store {
  return { ask };
}
