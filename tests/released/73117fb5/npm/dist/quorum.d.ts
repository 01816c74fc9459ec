import { Machine } from "./machine.js";
import type { Config, QuorumInput, QuorumOutput } from "./vocabulary.js";
export declare class Quorum extends Machine<QuorumInput, QuorumOutput> {
    constructor(nodes: 3 | 5, config?: Config, instance?: number);
}
