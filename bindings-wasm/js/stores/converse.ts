// One request to a store: what to send, and what the answers mean, is the dialect's in the module.
import { type Codec, bytes, struct, text, union } from "../codec.js";
import { StoreError } from "../errors.js";
import { module } from "../lease.js";
import type { Module } from "../module.js";
import type { Call } from "../store.js";
import { type Failure, type Reply, failure, reply, request } from "../vocabulary.js";

type Heard = { kind: "answer"; bytes: Uint8Array } | { kind: "nothing"; failure: Failure };
type Next<Result> =
  | { kind: "send"; path: string; body: Uint8Array }
  | { kind: "done"; result: Result }
  | { kind: "failed"; failure: Failure; message: string };

const heardCodec = union<Heard>({ answer: { bytes }, nothing: { failure } });

/** The longest answer that is read: with those before it, it must fit into the module's 64 KiB. */
const LONGEST = 56 * 1024;

/** Sends one part of a request, and gives back what came. */
export type Exchange = (path: string, body: Uint8Array) => Promise<Uint8Array>;

/** Returns whether a request starts an attempt. Only those wait for the self-check: it must never delay a release. */
export function acquires({ request: { kind } }: Call): boolean {
  return kind === "acquire" || kind === "enqueue";
}

/** Asks for what a machine requests of a lock. */
export function converse(
  dialect: "azure_blob" | "etcd_gateway" | "redis_resp" | "redis_rest",
  { lock, request: asked }: Call,
  exchange: Exchange,
): Promise<Reply> {
  return ask(dialect, struct({ lock: text, request }), { lock, request: asked }, reply, exchange);
}

type Dialect =
  | "azure_blob"
  | "azure_fence"
  | "etcd_gateway"
  | "redis_leader_resp"
  | "redis_leader_rest"
  | "redis_resp"
  | "redis_rest"
  | `${"azure" | "etcd" | "redis_resp" | "redis_rest"}_settings`;

/** Asks for anything that a module has a conversation about. */
export async function ask<Question, Result>(
  dialect: Dialect,
  questionCodec: Codec<Question>,
  question: Question,
  result: Codec<Result>,
  exchange: Exchange,
  spoken: Module = module,
): Promise<Result> {
  const nextCodec: Codec<Next<Result>> = union<Next<Result>>({
    send: { path: text, body: bytes },
    done: { result },
    failed: { failure, message: text },
  });
  const heard: Heard[] = [];
  let cause: unknown;
  for (;;) {
    const story = heard.map((one): [Codec<Heard>, Heard] => [heardCodec, one]);
    const length = spoken.write([questionCodec, question], ...story);
    const next = spoken.read(nextCodec, spoken.exports[dialect](length));
    if (next.kind === "done") return next.result;
    if (next.kind === "failed") {
      const message = next.message || (cause instanceof Error ? cause.message : String(cause));
      throw new StoreError(next.failure, message, { cause });
    }
    try {
      const answer = await exchange(next.path, next.body);
      if (answer.length > LONGEST)
        throw new RangeError(`an answer of ${answer.length} bytes; ${LONGEST} are read at most`);
      heard.push({ kind: "answer", bytes: answer });
    } catch (error) {
      cause = error;
      heard.push({ kind: "nothing", failure: error instanceof StoreError ? error.failure : { kind: "unknown" } });
    }
  }
}
