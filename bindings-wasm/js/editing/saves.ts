// Numbers the saves of one turn, and knows whether a release could overtake one.
import { clock } from "../runtime/clock.js";
import { isPageLeft } from "../runtime/page.js";

export type SaveOutcome = "stored" | "refused" | "rejected";

export class Saves {
  readonly #doubtTime: number;
  #last = 0;
  #inFlight = 0;
  /** The latest save that was rejected, until a later one succeeds. `until` is when it stops counting. */
  #doubt: { number: number; until: number } | undefined;
  /** Whether a navigation has begun since the last save did. */
  #isUnloading = false;

  /** A rejected save may still reach the server for `doubtTime` ms. */
  constructor(doubtTime: number) {
    this.#doubtTime = doubtTime;
  }

  /** Firefox and WebKit reject a request when a navigation begins, although the server may still be working on it. */
  get mayArrive(): boolean {
    const isLeaving = this.#isUnloading || isPageLeft();
    const isInDoubt = this.#doubt !== undefined && clock.now() < this.#doubt.until;
    return this.#inFlight > 0 || (isLeaving && isInDoubt);
  }

  /** Returns the number of a new save. */
  start(): number {
    this.#inFlight++;
    this.#isUnloading = false;
    globalThis.addEventListener?.("beforeunload", this.#onBeforeUnload);
    return ++this.#last;
  }

  /** `refused` is an answer with an error status. After `rejected`, the outcome is unknown. */
  settle(number: number, outcome: SaveOutcome): void {
    const isLatest = number > (this.#doubt?.number ?? 0);
    if (isLatest && outcome === "stored") this.#doubt = undefined;
    if (outcome === "rejected") {
      this.#doubt = { number: isLatest ? number : this.#doubt!.number, until: clock.now() + this.#doubtTime * 1_000 };
    }

    // At a reload, Chromium rejects a `keepalive` request that is still in flight, and the caller may have caught that.
    if (!isPageLeft()) this.#inFlight--;
    if (this.#inFlight === 0) globalThis.removeEventListener?.("beforeunload", this.#onBeforeUnload);
  }

  /** Called at the end of the turn, or to let the release overtake the saves. */
  forget(): void {
    this.#inFlight = 0;
    this.#doubt = undefined;
    globalThis.removeEventListener?.("beforeunload", this.#onBeforeUnload);
  }

  readonly #onBeforeUnload = (): void => {
    this.#isUnloading = true;
  };
}
