import { instanceTag } from "../base/instance-tag.js";
import type { Bindings } from "../generated/glue.js";
import type { DetachStep, LimitStep, PassedOn, Streak } from "../generated/types.js";
import { type Instance, instance, retireIfTrapped, wasm } from "./module.js";
import type { Config, Held, Instant, Micros, Token } from "../base/vocabulary.js";

type RawMachine = ReturnType<Bindings["new_lease"]>;

/** The methods that all state machines share. A machine is garbage collected like any other object. */
export abstract class Machine<Input, Output> {
  readonly #instance: Instance;
  readonly #raw: RawMachine;

  /** `create` gets a module that has the function `needs`. @internal */
  protected constructor(create: (bindings: Bindings) => RawMachine, needs?: keyof Bindings) {
    this.#instance = instance(needs);
    this.#raw = create(this.#instance.bindings);
    this.#instance.machines++;
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "Machine");
  }

  /** Processes one input. `now` is the caller's clock reading, which must never go backwards. */
  handle(now: Instant, input: Input): void {
    this.#handle(now, input, false);
  }

  /** Like `handle`, but a renewal's reply counts after its timeout (L21). @internal */
  handleReplyFirst(now: Instant, input: Input): void {
    this.#handle(now, input, true);
  }

  #handle(now: Instant, input: Input, isReplyFirst: boolean): void {
    try {
      this.#raw.handle(now, input, isReplyFirst);
    } catch (error) {
      retireIfTrapped(this.#instance, error);
      throw error;
    }
  }

  /** Returns the next output. After every `handle`, call it until it returns `wait`. */
  poll(): Output {
    try {
      return this.#raw.poll();
    } catch (error) {
      retireIfTrapped(this.#instance, error);
      throw error;
    }
  }

  /** Returns the lease if it is held at `now`. Call it before every protected step. */
  held(now: Instant): Held | undefined {
    return this.#raw.held(now);
  }

  /**
   * Returns whether the release revealed that the lease had been lost: the store answered `gone` before the deadline, to
   * a release that was sent only once. Call it at the event `released`.
   */
  releaseFoundGone(): boolean {
    return this.#raw.release_found_gone();
  }

  /** Records a token seen earlier for this lock, so that the machine can detect a store that lost its data. */
  remember(seen: Token): void {
    this.#raw.remember(seen);
  }

  /** Brings the poll after a refusal forward. @internal */
  pollSoon(): void {
    this.#raw.poll_soon();
  }

  /** Brings the next renewal forward. @internal */
  renewSoon(): void {
    this.#raw.renew_soon();
  }

  /** While it is pending, call it again after each `handle`, before `poll`. @internal */
  detach(now: Instant): DetachStep {
    return this.#raw.detach(now);
  }

  /** @internal */
  term(): Micros {
    return this.#raw.term();
  }

  /** @internal */
  grace(): Micros {
    return this.#raw.grace();
  }

  /** @internal */
  passOn(now: Instant, streak: Streak): PassedOn {
    return this.#raw.pass_on(now, streak);
  }

  /** Counts a time limit from `now`. @internal */
  startLimit(now: Instant, limit: Micros, hasOwnGrace: boolean): void {
    this.#raw.start_limit(now, limit, hasOwnGrace);
  }

  /** Returns what the time limit asks for. Call it until it returns `wait`. @internal */
  pollLimit(now: Instant): LimitStep {
    return this.#raw.poll_limit(now);
  }

  /** Returns the machine's memory now. It must not be used afterwards. @internal */
  free(): void {
    this.#raw.free();
    this.#instance.machines--;
  }
}

/** Returns `config`, or throws if it has a misspelt setting. @internal */
export function checked(config: Config): Config {
  const known: Config = wasm().known_settings(config);
  for (const [name, value] of Object.entries(config)) {
    if (value !== undefined && !(name in known)) throw new TypeError(`a machine has no setting "${name}"`);
  }
  return known;
}
