// The protocol of an election: that of a lock, plus requests that publish and read the leader's value.
import { afterAnswer } from "../base/answered.js";
import type { ElectionInput, ElectionOutput, QuorumElectionInput, QuorumElectionOutput } from "../generated/types.js";
import { Machine } from "./machine.js";
import { type AnyInput, type AnyOutput, type Protocol, locking } from "./protocol.js";
import type { Leaders, Store } from "../base/store.js";
import type { Config, Instant } from "../base/vocabulary.js";

/** `value` returns what the candidate wants to publish. */
export function electing(store: Store, leaders: Leaders, value: () => string): Protocol {
  const lock = locking(store);
  return {
    store,
    isElection: true,
    createMachine: (config, instance) => new ElectionMachine(store.quorum?.size ?? 1, config, instance),
    ask(call, node) {
      const { request } = call;
      if (request.kind === "look")
        return afterAnswer(leaders.look(call.lock, call.signal), (sight) => ({ kind: "seen", sight }));
      if (request.kind !== "proclaim") return lock.ask(call, node);
      return afterAnswer(leaders.proclaim(call.lock, request.leader, value(), call.signal), () => ({
        kind: "proclaimed",
      }));
    },
  };
}

/** The core's `Election` or `QuorumElection`, with its inputs and outputs flattened for the driver. */
class ElectionMachine extends Machine<AnyInput, AnyOutput> {
  readonly #inner: "lease" | "quorum";

  constructor(nodes: number, config: Config, instance: number) {
    super(
      (wasm) => (nodes === 1 ? wasm.new_election(config, instance) : wasm.new_quorum_election(nodes, config, instance)),
      nodes === 1 ? "new_election" : "new_quorum_election",
    );
    this.#inner = nodes === 1 ? "lease" : "quorum";
  }

  override handleReplyFirst(now: Instant, input: AnyInput): void {
    super.handleReplyFirst(now, this.#wrap(input) as AnyInput);
  }

  override poll(): AnyOutput {
    const output = super.poll() as unknown as ElectionOutput | QuorumElectionOutput;
    if (output.kind === "lease" || output.kind === "quorum") return output.output;
    if (output.kind === "leaderChanged") return { kind: "event", event: output };
    return { kind: "request", op: output.op, request: output, respondBy: output.respondBy };
  }

  #wrap(input: AnyInput): ElectionInput | QuorumElectionInput {
    if (input.kind === "proclaim" || input.kind === "observe") return { kind: input.kind };
    if (input.kind === "reply") {
      const { op, reply } = input;
      if (reply?.kind === "proclaimed") return { kind: "proclaimed", op };
      if (reply?.kind === "seen") return { kind: "seen", op, ...reply.sight };
    }
    return { kind: this.#inner, input } as ElectionInput | QuorumElectionInput;
  }
}
