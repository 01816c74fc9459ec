import type { Answered } from "../base/answered.js";
import type { AnyReply, Protocol } from "../wasm/protocol.js";
import { outlastingFailover } from "../stores/self-check.js";

/** Returns `protocol` for a wait that outlasts a failover, as long as a signal can end it. */
export function outlastingFailoverIf(canBeAborted: () => boolean, protocol: Protocol): Protocol {
  const rethrow = (error: unknown) => Promise.reject(canBeAborted() ? outlastingFailover(error) : error);
  const ask: Protocol["ask"] = (call, node) => {
    const asked: Answered<AnyReply> = Promise.resolve(protocol.ask(call, node));
    return asked.answeredAtOnce ? asked : asked.catch(rethrow);
  };
  return { ...protocol, ask };
}
