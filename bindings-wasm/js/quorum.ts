import { Machine } from "./machine.js";
import { Module } from "./module.js";
import { type Config, type QuorumInput, type QuorumOutput, quorumInput, quorumOutput } from "./vocabulary.js";

/** A module of its own: few need it, and it would be a quarter of the other. */
export const module = new Module();

/** The sans-IO state machine for a lease that is held on a majority of independent stores. */
export class Quorum extends Machine<QuorumInput, QuorumOutput> {
  /** Give each of your machines a different `instance`, which identifies its requests. */
  constructor(nodes: 3 | 5, config: Config = {}, instance = 0) {
    if (nodes !== 3 && nodes !== 5) throw new RangeError(`a quorum has 3 or 5 nodes, not ${nodes}`);
    super(module, nodes === 3 ? 1 : 2, quorumInput, quorumOutput, config, instance);
  }
}
