// One side in one run, and the points at which it can be paused.
import { AsyncLocalStorage } from "node:async_hooks";

import { sharedByCopies } from "../base/copies.js";
import type { Bindings } from "../generated/glue.js";
import type { Ending, SideEvent } from "../generated/types.js";
import type { Store } from "../base/store.js";
import { workHook } from "../base/work-hook.js";
import { describeError, describeValue, kindOf } from "./outcome.js";
import { beingSent } from "./own-statement.js";
import { type OnGrant, SideStore } from "./side-store.js";
import type { Outcome } from "./types.js";

/** @internal */
export type RawExploration = ReturnType<Bindings["new_exploration"]>;

/** Anything can be thrown, even `undefined`. @internal */
export interface Thrown {
  readonly cause: unknown;
}

const current = sharedByCopies("side", new AsyncLocalStorage<Side | undefined>());

/**
 * Marks a point at which `explorePauses` pauses the calling function. Await it.
 *
 * `label` names the point in a failure's timeline. Outside of an exploration this does nothing.
 */
export async function checkpoint(label = "a checkpoint"): Promise<void> {
  const statement = beingSent.getStore();
  if (statement?.limitsWait) return;

  const described = statement?.relabel(String(label));
  await currentSide()?.reach(described ?? String(label), { isOwn: described !== undefined });
}

/** @internal */
export function currentSide(): Side | undefined {
  return current.getStore();
}

/** @internal */
export function outsideOfSides<T>(action: () => T): T {
  return current.run(undefined, action);
}

/** @internal */
export class Side {
  readonly locks: SideStore;
  outcome: Outcome<any> | undefined;
  unexpectedError: Thrown | undefined;
  readonly #exploration: RawExploration;
  readonly #isRival: boolean;
  readonly #onReport: () => void;
  /** The function that resumes each waiting checkpoint, oldest first. */
  readonly #waiters: (() => void)[] = [];
  /** The callbacks under its leases that are running. A lost lease ends their request, but not them. */
  readonly #callbacks = new Set<Promise<void>>();
  #hasSettled = false;
  #state: "running" | "ended" | "abandoned" = "running";

  constructor(exploration: RawExploration, isRival: boolean, memory: Store, onReport: () => void, onGrant?: OnGrant) {
    this.#exploration = exploration;
    this.#isRival = isRival;
    this.#onReport = onReport;
    this.locks = new SideStore(memory, (event) => this.#report(event), onGrant);
  }

  get isRunning(): boolean {
    return this.#state === "running";
  }

  start(work: (store: Store) => unknown): void {
    workHook.onWork = (callback) => current.getStore()?.track(callback);
    void current.run(this, () => this.#run(work));
  }

  /** Waits until the side may pass a point. That `isOwn` if it is at one of Tenure's statements. */
  async reach(label: string, { isOwn = false } = {}): Promise<void> {
    if (this.#state === "running" && !this.#exploration.reach(this.#isRival, label, isOwn)) {
      this.#onReport();
      await new Promise<void>((resume) => this.#waiters.push(resume));
    }
    if (this.#state === "abandoned") throw new Error("the exploration has ended");
  }

  /** Adds a step to the timeline, such as "commits". */
  reportStep(text: string): void {
    this.#report({ kind: "step", text });
  }

  resume(): void {
    this.#waiters.shift()?.();
  }

  /** Frees the side's locks, and makes its next checkpoint throw, unless it has ended. */
  abandon(): void {
    if (this.#state === "running") this.#close("abandoned");
  }

  async #run(work: (store: Store) => unknown): Promise<void> {
    try {
      this.outcome = { ok: true, kind: "returned", value: await work(this.locks.store) };
    } catch (error) {
      const kind = kindOf(error);
      this.outcome = kind && { ok: false, kind, error };
      this.#noteIfUnexpected(error);
    }

    this.#hasSettled = true;
    for (const callback of this.#callbacks) await callback;

    if (this.outcome?.ok && this.#waiters.length > 0) {
      this.#noteIfUnexpected(new TypeError("the function returned while it was paused: await each checkpoint"));
    }
    if (this.#state === "running") {
      this.#report({ kind: "ended", ...this.#describeEnd() });
      this.#close("ended");
    }
  }

  /** Another copy of the package may call this. */
  track(callback: Promise<unknown>): void {
    // An earlier error has reached the function, which may have handled it.
    const onError = (error: unknown) => {
      if (this.#hasSettled) this.#noteIfUnexpected(error);
    };
    const settled: Promise<void> = callback.catch(onError).then(() => void this.#callbacks.delete(settled));
    this.#callbacks.add(settled);
  }

  #noteIfUnexpected(error: unknown): void {
    if (!kindOf(error)) this.unexpectedError ??= { cause: error };
  }

  #describeEnd(): { ending: Ending; text: string } {
    const { outcome, unexpectedError } = this;
    if (unexpectedError || !outcome) return { ending: { kind: "failed" }, text: describeError(unexpectedError?.cause) };
    if (outcome.ok) return { ending: { kind: "returned" }, text: describeValue(outcome.value) };

    const kind = outcome.kind === "lease_lost" ? "leaseLost" : "refused";
    return { ending: { kind }, text: describeError(outcome.error) };
  }

  #report(event: SideEvent): void {
    if (this.#state !== "running") return;
    this.#exploration.report(this.#isRival, event);
    this.#onReport();
  }

  #close(state: "ended" | "abandoned"): void {
    this.#state = state;
    this.locks.close();
    for (const resume of this.#waiters.splice(0)) resume();
  }
}
