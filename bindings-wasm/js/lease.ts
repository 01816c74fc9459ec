import { Machine } from "./machine.js";
import { Module } from "./module.js";
import { type Config, type Input, type Output, input, output } from "./vocabulary.js";

/** The module of everything but `Quorum`. */
export const module = new Module();

/** The sans-IO state machine for one lease at one store. Pass inputs to `handle` and take outputs from `poll`. */
export class Lease extends Machine<Input, Output> {
  /** Give each of your machines a different `instance`, which identifies its requests. */
  constructor(config: Config = {}, instance = 0) {
    super(module, 0, input, output, config, instance);
  }
}
