// What a driver runs: a state machine, and the place that its requests go to.
import type { Bindings } from "../generated/glue.js";
import type { Leading } from "../generated/types.js";
import { Machine } from "./machine.js";
import type { PendingCall } from "../base/pending-call.js";
import type { Call, NodeCall, Sight, Store } from "../base/store.js";
import type {
  Config,
  Event,
  Input,
  Instant,
  NodeReply,
  NodeRequest,
  OpId,
  Reply,
  Request,
} from "../base/vocabulary.js";

export type AnyRequest = Request | NodeRequest | { kind: "proclaim"; leader: Leading } | { kind: "look" };

export type AnyReply = Reply | NodeReply | { kind: "proclaimed" } | { kind: "seen"; sight: Sight | undefined };

export type AnyEvent = Event | { kind: "leaderChanged"; leader?: Leading | undefined };

export type AnyInput =
  Exclude<Input, { kind: "reply" }> | { kind: "reply"; op: OpId; reply: AnyReply } | { kind: "proclaim" | "observe" };

export type AnyOutput =
  | { kind: "event"; event: AnyEvent }
  | { kind: "request"; node?: number; op: OpId; request: AnyRequest; respondBy: Instant }
  | { kind: "wait"; until?: Instant | undefined };

export type AnyMachine = Machine<AnyInput, AnyOutput>;

export interface Protocol {
  readonly store: Store;
  /** Candidates make no reservations: any will do as the leader, and a dead one's would delay a failover. */
  readonly isElection?: boolean;
  createMachine(config: Config, instance: number): AnyMachine;
  /** `node` is set for a request to one node of a quorum. */
  ask(call: PendingCall<AnyRequest>, node: number | undefined): Promise<AnyReply>;
}

/** A `Lease`, or a `Quorum` if there are `nodes`. */
class LockMachine extends Machine<AnyInput, AnyOutput> {
  constructor(nodes: number | undefined, config: Config, instance: number) {
    super(
      (wasm: Bindings) => (nodes ? wasm.new_quorum(nodes, config, instance) : wasm.new_lease(config, instance)),
      nodes ? "new_quorum" : "new_lease",
    );
  }
}

/** Returns the protocol of a plain lock in `store`. */
export function locking(store: Store): Protocol {
  return {
    store,
    createMachine: (config, instance) => new LockMachine(store.quorum?.size, config, instance),
    ask: (call, node) => (node === undefined ? store.ask(call as Call) : store.quorum!.ask(node, call as NodeCall)),
  };
}
