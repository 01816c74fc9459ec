import type { Config } from "./generated/types.js";
export type { Basis, Config, DenyReason, Event, Failure, Held, Input, Instant, LossReason, Micros, NodeReply, NodeRequest, Nonce, OpId, Output, Promised, QuorumInput, QuorumOutput, Reply, Request, Token, Wait, } from "./generated/types.js";
type Optional = "grace" | "attemptTimeout" | "retryRefusals";
type Fixed = {
    [Name in Exclude<keyof Config, Optional>]: NonNullable<Config[Name]>;
};
export interface Settings extends Fixed, Pick<Config, Optional> {
}
export type Outcome = {
    kind: "ok";
} | {
    kind: "error";
    message: string;
};
