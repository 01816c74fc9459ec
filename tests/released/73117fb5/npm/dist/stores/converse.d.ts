import type { Dialects, LeaderRecord, Message } from "../generated/types.js";
import type { Call, Sight } from "../store.js";
import type { Reply } from "../vocabulary.js";
type ByteDialect = {
    [Name in keyof Dialects]: Dialects[Name] extends {
        send: Message;
        answer: Uint8Array;
    } ? Name : never;
}[keyof Dialects];
type LockDialect = {
    [Name in ByteDialect]: Dialects[Name]["result"] extends Reply ? Name : never;
}[ByteDialect];
export type Exchange = (path: string, body: Uint8Array) => Promise<Uint8Array>;
export declare function acquires({ request: { kind } }: Call): boolean;
export declare function converse(dialect: LockDialect, { lock, request }: Call, exchange: Exchange): Promise<Reply>;
export declare function ask<Name extends ByteDialect>(dialect: Name, question: Dialects[Name]["question"], exchange: Exchange): Promise<Dialects[Name]["result"]>;
export declare function bounded(answer: Uint8Array): Uint8Array;
export declare function run<Name extends keyof Dialects>(dialect: Name, question: Dialects[Name]["question"], send: (message: Dialects[Name]["send"]) => Promise<Dialects[Name]["answer"]>, first?: Dialects[Name]["answer"]): Promise<Dialects[Name]["result"]>;
export declare function firstMessage<Name extends keyof Dialects>(dialect: Name, question: Dialects[Name]["question"]): Dialects[Name]["send"] | undefined;
export declare function toSight(record: LeaderRecord | undefined): Sight | undefined;
export {};
