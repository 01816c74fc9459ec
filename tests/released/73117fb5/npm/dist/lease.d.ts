import { Machine } from "./machine.js";
import type { Config, Input, Output } from "./vocabulary.js";
export declare class Lease extends Machine<Input, Output> {
    constructor(config?: Config, instance?: number);
}
