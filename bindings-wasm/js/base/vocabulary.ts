// The public types of the state machines. They are generated from the declarations in src/.
import type { Config } from "../generated/types.js";

export type {
  Basis,
  Config,
  DenyReason,
  Event,
  Failure,
  Held,
  Input,
  Instant,
  LossReason,
  Micros,
  NodeReply,
  NodeRequest,
  Nonce,
  OpId,
  Output,
  Promised,
  QuorumInput,
  QuorumOutput,
  Reply,
  Request,
  Token,
  Wait,
} from "../generated/types.js";

type Optional = "grace" | "attemptTimeout" | "retryRefusals";
type Fixed = { [Name in Exclude<keyof Config, Optional>]: NonNullable<Config[Name]> };

/** All settings of a state machine. Those whose defaults follow from the TTL, and `retryRefusals`, are optional. */
export interface Settings extends Fixed, Pick<Config, Optional> {}

/** Success, or an error message. */
export type Outcome = { kind: "ok" } | { kind: "error"; message: string };
