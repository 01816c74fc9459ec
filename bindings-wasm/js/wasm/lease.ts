import { Machine, checked } from "./machine.js";
import type { Config, Input, Output } from "../base/vocabulary.js";

/**
 * The sans-IO state machine for one lease at one store. Pass inputs to `handle` and take outputs from `poll`. Times are
 * numbers of microseconds; tokens and nonces are `bigint`. Nothing has to be freed.
 */
export class Lease extends Machine<Input, Output> {
  /** Give each of your machines a different `instance`, which identifies its requests. */
  constructor(config: Config = {}, instance = 0) {
    super((wasm) => wasm.new_lease(checked(config), instance));
  }
}
