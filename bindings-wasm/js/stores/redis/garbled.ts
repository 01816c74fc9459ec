// Replies are matched to commands only by their order. After a stray value, each command gets the reply to an earlier
// one, which may be a grant, so no reply on that connection counts.
import { StoreError } from "../../base/errors.js";
import type { Command } from "./transport.js";

/** Each of Tenure's scripts returns a bulk string or an error. */
export function isScript(command: Command | undefined): boolean {
  return command?.[0] === "EVALSHA" || command?.[0] === "EVAL";
}

/** Returns the error of every request that is in progress on such a connection. */
export function garbledError(): StoreError {
  const message =
    "a reply is not one that Tenure's script returns: check that the address leads to Redis, and that no proxy " +
    "changes replies";
  return new StoreError({ kind: "unknown" }, message, { kind: "other" });
}
