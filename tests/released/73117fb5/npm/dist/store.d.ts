import type { Leading } from "./generated/types.js";
import { type Closable } from "./lifetime.js";
import type { Instant, Micros, NodeReply, NodeRequest, Nonce, Reply, Request, Token } from "./vocabulary.js";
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
export interface QueueCall extends Call {
    readonly respondBy: Instant;
}
export interface LockQueue {
    readonly beside: Store["ask"];
    ask(call: QueueCall): Promise<Reply>;
}
export interface Sharing {
    readonly readers: Store;
    readonly turnstile?: {
        hasReaders(lock: string, timeout: Pick<Call, "signal">): Promise<boolean>;
        readonly readersHaveNoHolder: boolean;
    };
    readonly hasReaderList?: boolean;
    readonly permits?: Permits | undefined;
}
export interface Permits {
    readonly beside: Store["ask"];
    open(name: string, limit: number, first: number): PermitStore | undefined;
}
export interface PermitStore extends Store {
    slotNames(): string[];
    holdQueue(): void;
    slotOf(token: Token): {
        number: number;
        name: string;
        nonce: Nonce;
        token: Token;
    };
    releaseRemains(): Promise<void>;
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
export declare function fromFunction(ask: Store["ask"]): Store & Closable;
