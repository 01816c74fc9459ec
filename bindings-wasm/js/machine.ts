// The machines: they live here, and are put into the module for the length of a call. So there is nothing to free.
import type { Codec } from "./codec.js";
import { optional, whole } from "./codec.js";
import type { Module } from "./module.js";
import { type Config, type Held, type Instant, type Token, held, outcome, settings, token } from "./vocabulary.js";

const heldOrNot = optional(held);

/** The methods that all state machines share. */
export abstract class Machine<Input, Output> {
  readonly #module: Module;
  readonly #kind: number;
  readonly #input: Codec<Input>;
  readonly #output: Codec<Output>;
  #state: Uint8Array;

  /** @internal */
  protected constructor(
    module: Module,
    kind: number,
    input: Codec<Input>,
    output: Codec<Output>,
    config: Config,
    instance: number,
  ) {
    this.#module = module;
    this.#kind = kind;
    this.#input = input;
    this.#output = output;
    this.#state = new Uint8Array(module.exports.machine_length(kind));
    const defaults = module.read(settings, module.exports.default_config());
    const given = Object.fromEntries(Object.entries(config).filter(([, value]) => value !== undefined));
    const unknown = Object.keys(given).find((name) => !(name in defaults));
    if (unknown) throw new TypeError(`a machine has no setting "${unknown}"`);
    const length = module.write([settings, { ...defaults, ...given }], [whole, instance]);
    const made = module.read(outcome, module.exports.machine_new(kind, length));
    if (made.kind === "error") throw new RangeError(made.message);
    this.#keep();
  }

  /** Processes one input. `now` is the caller's clock reading, which must never go backwards. */
  handle(now: Instant, input: Input): void {
    const length = this.#module.write([this.#input, input]);
    this.#present().machine_handle(this.#kind, now, length);
    this.#keep();
  }

  /** Returns the next output. After every `handle`, call it until it returns `wait`. */
  poll(): Output {
    const length = this.#present().machine_poll(this.#kind);
    this.#keep();
    return this.#module.read(this.#output, length);
  }

  /** Returns the lease if it is held at `now`. Call it before every protected step. */
  held(now: Instant): Held | undefined {
    return this.#module.read(heldOrNot, this.#present().machine_held(this.#kind, now));
  }

  /** Records a token seen earlier for this lock, so that the machine can detect a store that lost its data. */
  remember(seen: Token): void {
    const length = this.#module.write([token, seen]);
    this.#present().machine_remember(this.#kind, length);
    this.#keep();
  }

  #present() {
    const { exports } = this.#module;
    new Uint8Array(exports.memory.buffer).set(this.#state, exports.machine());
    return exports;
  }

  #keep(): void {
    const { exports } = this.#module;
    this.#state.set(new Uint8Array(exports.memory.buffer, exports.machine(), this.#state.length));
  }
}
