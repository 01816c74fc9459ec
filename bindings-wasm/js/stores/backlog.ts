// The requests that a store holds back, and the order in which it sends them.
import { StoreError } from "../base/errors.js";
import type { HeldBack } from "../base/pending-call.js";
import { type Call, onAbort } from "../base/store.js";
import { timedOut } from "./failures.js";

/** A machine's call, or only the timeout of another request. @internal */
export type Sendable = Pick<Call, "signal" | "timeLeft" | "holdBack" | "admit"> & { request?: { kind: string } };

/** @internal */
export type Urgency = "renewal" | "release" | "other";

/** A request that waits for its `Turn`. After either call it has left the backlog, and the other has no effect. @internal */
export interface Waiting<Turn> {
  serve(turn: Turn): void;
  fail(error: unknown): void;
}

interface Entry<Turn> extends Waiting<Turn>, HeldBack {
  hasLeft: boolean;
  /** From then on, its reply might come after its timeout. */
  readonly lateAt: number;
}

/** The share of its timeout for which a request may wait. The rest is for the reply. */
const WAITING_SHARE = 0.75;

/** @internal */
export function urgencyOf({ request }: Sendable): Urgency {
  if (request?.kind === "renew") return "renewal";
  return request?.kind === "release" ? "release" : "other";
}

/** @internal */
export function isOverload(error: unknown): boolean {
  return error instanceof StoreError && error.kind === "overloaded";
}

/** @internal */
export class Backlog<Turn> {
  readonly #server: string;
  readonly #lanes: Record<Urgency, Lane<Turn>> = { renewal: new Lane(), release: new Lane(), other: new Lane() };
  #answers = 0;

  /** `server` names the store in errors. */
  constructor(server: string) {
    this.#server = server;
  }

  get size(): number {
    const { renewal, release, other } = this.#lanes;
    return renewal.size + release.size + other.size;
  }

  /** Resolves when the request is served. Rejects, as not sent, if it times out or is too late first. */
  wait(call: Sendable, urgency: Urgency, onEntered?: (waiting: Waiting<Turn>) => void): Promise<Turn> {
    const lane = this.#lanes[urgency];
    const answersBefore = this.#answers;

    return new Promise((resolve, reject) => {
      let settle: (() => void) | undefined;
      const leave = () => {
        settle?.();
        lane.remove(entry);
      };
      const entry: Entry<Turn> = {
        hasLeft: false,
        lateAt: performance.now() + ((call.timeLeft ?? Infinity) / 1_000) * WAITING_SHARE,
        // A store that has answered nothing meanwhile is unreachable, and not overloaded.
        overload: () => (this.#answers > answersBefore ? overloaded(this.#server) : undefined),
        serve(turn) {
          call.admit?.();
          leave();
          resolve(turn);
        },
        fail(error) {
          leave();
          reject(error);
        },
      };

      lane.add(entry);
      call.holdBack?.(entry);
      settle = onAbort(call, () => lane.giveUp(entry, entry.overload() ?? timedOut(this.#server, false)));
      if (!entry.hasLeft) onEntered?.(entry);
    });
  }

  /** Returns the request that is to be sent next, from the first of these lanes that has one. */
  next(...urgencies: Urgency[]): Waiting<Turn> | undefined {
    for (const urgency of urgencies) {
      const entry = this.#lanes[urgency].next();
      if (entry) return entry;
    }
    return undefined;
  }

  /** Call it whenever the store has answered a request. */
  answered(): void {
    this.#answers++;
  }
}

/**
 * Requests of one urgency, oldest first. Once the oldest has given up, the next is about to as well, so that its reply
 * would serve nobody. The newest then goes first, until the lane is empty.
 */
class Lane<Turn> {
  size = 0;
  /** Those that have left are dropped when they reach either end. */
  readonly #entries: Entry<Turn>[] = [];
  #isNewestFirst = false;

  add(entry: Entry<Turn>): void {
    this.#entries.push(entry);
    this.size++;
  }

  remove(entry: Entry<Turn>): void {
    if (entry.hasLeft) return;
    entry.hasLeft = true;
    this.size--;
    if (this.size === 0) this.#isNewestFirst = false;

    while (this.#entries.at(-1)?.hasLeft) this.#entries.pop();
    while (this.#entries[0]?.hasLeft) this.#entries.shift();
  }

  giveUp(entry: Entry<Turn>, error: unknown): void {
    if (entry === this.#entries[0]) this.#isNewestFirst = true;
    entry.fail(error);
  }

  next(): Entry<Turn> | undefined {
    for (;;) {
      if (this.#refuseIfLate(this.#entries[0])) continue;
      const entry = this.#entries.at(this.#isNewestFirst ? -1 : 0);
      if (!this.#refuseIfLate(entry)) return entry;
    }
  }

  /** One that has waited for a slow connect is still sent, because a retry would not be faster. */
  #refuseIfLate(entry: Entry<Turn> | undefined): boolean {
    const overload = entry && performance.now() > entry.lateAt && entry.overload();
    if (overload) this.giveUp(entry, overload);
    return Boolean(overload);
  }
}

function overloaded(server: string): StoreError {
  const remedy = "send fewer at once, or check that it still answers";
  const message = `overloaded: requests arrive faster than ${server} answers them; ${remedy}`;
  return new StoreError({ kind: "notSent" }, message, { kind: "overloaded" });
}
