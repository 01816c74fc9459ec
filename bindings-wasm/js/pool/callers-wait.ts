// What the warning of a long wait needs from the waiter's manager.
import type { Wait } from "../lease/long-waits.js";
import type { Shared } from "../lease/shared.js";
import { holdersOf } from "../base/store.js";
import { warnEachTime } from "../stores/self-check.js";
import type { Instant, Micros } from "../base/vocabulary.js";

export class CallersWait implements Wait {
  readonly #shared: Shared;
  readonly #name: string;
  readonly #heldName: string;

  /** `heldName` is the lock whose holder is described: `name`, or a slot if permits hold nothing else. */
  constructor(
    shared: Shared,
    name: string,
    heldName: string,
    readonly since: Instant,
    readonly ttl: Micros,
  ) {
    this.#shared = shared;
    this.#name = name;
    this.#heldName = heldName;
  }

  mayBeNested(): boolean {
    return this.#shared.nesting.mayWarn(this.#name);
  }

  async describeHolder(): Promise<string | undefined> {
    const { store, requests } = this.#shared;
    const recorded = await holdersOf(store)
      ?.describe(this.#heldName)
      .catch(() => {});
    if (recorded) return recorded;

    const own = [...requests].find(({ name, token }) => token && name === this.#heldName);
    return own && `this process (token ${own.token})`;
  }

  warn(message: string): void {
    try {
      warnEachTime(this.#shared.defaults, message);
    } catch (mistake) {
      console.error("tenure: onWarning threw", mistake);
    }
  }
}
