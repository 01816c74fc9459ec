import type { Leading } from "./generated/types.js";
import type { Micros, NodeReply, NodeRequest, Reply, Request } from "./vocabulary.js";
export type { Leading };
export interface Call {
    lock: string;
    request: Request;
    signal: AbortSignal;
    hint(): void;
}
export interface Store {
    readonly waiting?: "poll" | "pollAndWatch" | "queue";
    readonly quantum?: Micros;
    ask(call: Call): Promise<Reply>;
}
export interface Sharing {
    readonly readers: Store;
    readonly turnstile?: {
        isTaken(lock: string, timeout: Pick<Call, "signal">): Promise<boolean>;
        readonly readersHaveNoHolder: boolean;
    };
}
export interface Sight {
    leader: Leading;
    remaining?: Micros | undefined;
    value: string;
}
export interface Leaders {
    proclaim(lock: string, leader: Leading, value: string, signal: AbortSignal): Promise<void>;
    look(lock: string, signal: AbortSignal): Promise<Sight | undefined>;
}
export type NodeCall = Omit<Call, "request"> & {
    request: NodeRequest;
};
export interface QuorumNodes {
    readonly size: 3 | 5;
    ask(node: number, call: NodeCall): Promise<NodeReply>;
    watch?(lock: string, hint: () => void, signal: AbortSignal): void;
    leaders?(node: number): Leaders;
}
export declare function fromFunction(ask: Store["ask"]): Store;
