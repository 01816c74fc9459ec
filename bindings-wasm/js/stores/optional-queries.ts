// A gateway may pass on the requests of locks and nothing else: it drops others, fails, or never answers them.
import { StoreError } from "../base/errors.js";
import { timedOut } from "./failures.js";
import { unlessAborted } from "./self-check.js";

/** How long a query over HTTP may take before the gateway is suspected of ignoring it, in ms. */
export const HTTP_SILENCE = 500;

/** These HTTP statuses say to ask again later, whatever the query was. */
const BUSY = /^(408|429|503)$/;

type Send<T> = (signal: AbortSignal) => Promise<T>;

/** Tells the queries of a self-check that a gateway does not support from a store that is failing. */
export class OptionalQueries {
  readonly #silence: number | undefined;
  /** Remembered, because a proxy may close the connection for each, and a new connection is checked again. */
  readonly #unsupported = new Set<string>();

  /** Without `silence`, only an error counts as no answer. */
  constructor(silence: number | undefined) {
    this.#silence = silence;
  }

  /**
   * Returns the answer, or `undefined` if the query fails both before and after a `probe`, which is a lock's
   * request that changes nothing. Throws if that fails too. `send` throws for anything but an answer of the store.
   * It also throws if the client itself ended a `send` (`wasAbandoned`), which says nothing about the gateway.
   */
  async ask<T>(
    name: string,
    signal: AbortSignal,
    send: Send<T>,
    probe: Send<unknown>,
    wasAbandoned?: () => boolean,
  ): Promise<T | undefined> {
    if (this.#unsupported.has(name)) return undefined;
    const first = await this.#attempt(send, signal, 0);
    if (first !== undefined) return first;
    const start = performance.now();
    await probe(signal);
    // A slow network gets more time.
    const second = await this.#attempt(send, signal, 4 * (performance.now() - start));
    if (second !== undefined) return second;
    if (wasAbandoned?.()) throw timedOut("the store", false);
    this.#unsupported.add(name);
    return undefined;
  }

  async #attempt<T>(send: Send<T>, signal: AbortSignal, extra: number): Promise<T | undefined> {
    const limit = this.#silence === undefined ? signal : AbortSignal.timeout(Math.ceil(this.#silence + extra));
    try {
      return await unlessAborted(limit, () => timedOut("the store", false), send(limit));
    } catch (error) {
      if (signal.aborted || (error instanceof StoreError && BUSY.test(error.code ?? ""))) throw error;
      return undefined;
    }
  }
}
