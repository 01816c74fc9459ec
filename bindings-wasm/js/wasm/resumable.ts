// An operation that keeps its state in the module between round trips: see src/resumable.rs.
import type { Bindings } from "../generated/glue.js";
import { type Instance, instance, retireIfTrapped } from "./module.js";

/** The functions that start such an operation. */
type Start = "new_fenced_attempt";

/** @internal */
export type Step<Message, Result> = { kind: "send"; value: Message } | { kind: "done"; value: Result };

/** It counts as one of its instance's machines until it is freed. @internal */
export class Resumable<Message, Answer, Result> {
  readonly #instance: Instance;
  readonly #raw: ReturnType<Bindings[Start]>;
  #hasFailed = false;

  constructor(start: Start, question: unknown) {
    this.#instance = instance(start);
    this.#raw = this.#call(() => this.#instance.bindings[start](question));
    this.#instance.machines++;
  }

  /** Takes the answer to the last message, except at the first call. */
  resume(answer?: Answer): Step<Message, Result> {
    const step = { answer };
    this.#call(() => this.#raw.resume(step));
    return step as typeof step & Step<Message, Result>;
  }

  free(): void {
    // After a trap it is still borrowed, so freeing it would throw. It goes with its instance.
    if (this.#hasFailed) return;

    this.#raw.free();
    this.#instance.machines--;
  }

  #call<T>(action: () => T): T {
    try {
      return action();
    } catch (error) {
      this.#hasFailed = true;
      retireIfTrapped(this.#instance, error);
      throw error;
    }
  }
}
