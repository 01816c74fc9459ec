// Sends many acquires or releases as one script. Behind a sharding proxy it could grant a lock that another shard has
// granted, so it is only for a connection to a single server.
import { StoreError } from "../../base/errors.js";
import type { RedisKeyspace } from "../../generated/types.js";
import { wasm } from "../../wasm/module.js";
import { Batcher } from "../batcher.js";
import { garbledError } from "./garbled.js";
import { KEY_AT, type Question } from "./last-commands.js";
import { type Answer, type Command, type Connection, type Timeout, reconnectedError } from "./transport.js";

/** One request's part of the answer to `command`. It reads like the answer to the request's own script. */
export interface Batched extends Answer {
  command: Command;
}

/** The dialect's `batch::Outcome`. */
type Outcome = "ran" | "refused" | "notLoaded" | "unsupported" | "unknown";

/** As the dialect's `batch::MOST`. The server runs one batch while the client prepares the next. */
const CAPACITY = 32;

/** `commandOf` returns the command with which a request would be sent alone. `explain` adds the server's error. @internal */
export function redisBatcher(
  connection: Connection,
  keyspace: RedisKeyspace,
  commandOf: (question: Question) => Command | undefined,
  explain: (error: StoreError, answer: Answer) => unknown,
): Batcher<Question, Batched> {
  const [name, hash, , counter, tokens]: string[] = wasm().redis_empty_batch(keyspace);
  let isEnabled = true;

  /** Takes each key and argument from the request's own command, and orders them as the dialect's `batch::write`. */
  function pack(questions: Question[]): Command | undefined {
    const keys: Command = [counter!];
    const args: Command = [tokens!];
    const seniorities: Command = [];
    for (const question of questions) {
      const alone = commandOf(question);
      if (!alone) return undefined;

      const [nonce, ttl, seniority] = alone.slice(KEY_AT + Number(alone[KEY_AT - 1]));
      keys.push(alone[KEY_AT]!);
      args.push(nonce!, question.request.kind === "acquire" ? ttl! : "0");
      seniorities.push(question.seniority ? seniority! : "");
    }
    return [name!, hash!, `${keys.length}`, ...keys, ...args, ...seniorities];
  }

  /** An empty batch loads the script, also for a user who may not run `SCRIPT`. */
  async function load(timeout: Timeout): Promise<void> {
    const { error } = await connection.send(["EVAL", wasm().redis_batch_script(), "0"], timeout);
    if (error) isEnabled = false;
  }

  return new Batcher<Question, Batched>({ capacity: CAPACITY, keepsOrder: true }, async (questions, timeout) => {
    const command = isEnabled && pack(questions);
    if (!command) return [];

    const answer = await connection.send(command, timeout);
    const { text, error, repeated } = answer;
    const outcome: Outcome = wasm().redis_batch_outcome(answer, questions.length);
    // The cause of an abort may recur, and would fail every retry.
    if (outcome === "unsupported" || outcome === "unknown") isEnabled = false;
    if (outcome === "unknown" && !error) connection.garbled?.(command);
    if (connection.isGarbled) throw garbledError();
    if (outcome === "unknown") throw explain(new StoreError({ kind: "unknown" }, "a batch was aborted"), answer);
    if (outcome === "notLoaded") load(timeout).catch(() => {});
    if (outcome !== "ran") return [];

    const replies = text!.split(",");
    // After a reconnection, a request that is sent alone would reach a server that has not been checked.
    if (repeated && replies.includes("")) throw reconnectedError();
    return replies.map((reply) => (reply ? { text: reply, repeated: Boolean(repeated), command } : undefined));
  });
}
