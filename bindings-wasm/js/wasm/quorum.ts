import { Machine, checked } from "./machine.js";
import type { Config, QuorumInput, QuorumOutput } from "../base/vocabulary.js";

/** The sans-IO state machine for a lease that is held on a majority of independent stores. */
export class Quorum extends Machine<QuorumInput, QuorumOutput> {
  /** Give each of your machines a different `instance`, which identifies its requests. */
  constructor(nodes: 3 | 5, config: Config = {}, instance = 0) {
    if (nodes !== 3 && nodes !== 5) throw new RangeError(`a quorum has 3 or 5 nodes, not ${nodes}`);
    super((wasm) => wasm.new_quorum(nodes, checked(config), instance));
  }
}
