// Runs one operation on a store. The dialect in the module decides what to send and what the responses mean.
import { StoreError } from "../base/errors.js";
import type { Dialects, LeaderRecord, Message } from "../generated/types.js";
import { instance, retireIfTrapped } from "../wasm/module.js";
import { isInstance } from "../base/realms.js";
import type { Call, Sight } from "../base/store.js";
import type { Failure, Reply } from "../base/vocabulary.js";

/** An operation and its responses so far: see src/conversation.rs. A response is in one of the two arrays. */
interface History {
  question: unknown;
  responses: number;
  answers: unknown[];
  failures: Failure[];
}

/** What the module adds to a `History`. */
type Step<Send, Result> =
  | { kind: "send"; value: Send }
  | { kind: "done"; value: Result }
  | { kind: "failed"; value: Failure; message?: string };

type ByteDialect = {
  [Name in keyof Dialects]: Dialects[Name] extends { send: Message; answer: Uint8Array } ? Name : never;
}[keyof Dialects];

type LockDialect = { [Name in ByteDialect]: Dialects[Name]["result"] extends Reply ? Name : never }[ByteDialect];

/** The longest response that is read, in bytes. The module's memory never shrinks. */
const MAX_RESPONSE = 2 ** 20;

/** Sends one message, and returns the response. */
export type Exchange = (path: string, body: Uint8Array) => Promise<Uint8Array>;

/** Returns whether a request starts an attempt. Only those wait for the self-check: it must never delay a release. */
export function acquires({ request: { kind } }: Call): boolean {
  return kind === "acquire" || kind === "enqueue";
}

/** Executes a machine's request. */
export function converse(dialect: LockDialect, { lock, request }: Call, exchange: Exchange): Promise<Reply> {
  return ask(dialect, { lock, request }, exchange);
}

/** Runs an operation whose messages and responses are bytes. */
export function ask<Name extends ByteDialect>(
  dialect: Name,
  question: Dialects[Name]["question"],
  exchange: Exchange,
): Promise<Dialects[Name]["result"]> {
  return run(dialect, question, async ({ path, body }) => bounded(await exchange(path, body)));
}

/** Returns a response unless it is too long. */
export function bounded(answer: Uint8Array): Uint8Array {
  if (answer.length <= MAX_RESPONSE) return answer;
  throw new RangeError(`an answer of ${answer.length} bytes; ${MAX_RESPONSE} are read at most`);
}

/** Runs any operation. `send` sends one message and returns the response. `first` answers one that was sent before. */
export async function run<Name extends keyof Dialects>(
  dialect: Name,
  question: Dialects[Name]["question"],
  send: (message: Dialects[Name]["send"]) => Promise<Dialects[Name]["answer"]>,
  first?: Dialects[Name]["answer"],
): Promise<Dialects[Name]["result"]> {
  const history: History = { question, responses: 0, answers: [], failures: [] };
  if (first !== undefined) history.answers[history.responses++] = first;
  let cause: unknown;
  for (;;) {
    const step = replay(dialect, history);
    if (step.kind === "done") return step.value;
    if (step.kind === "failed") throw failed(step.value, step.message, cause);
    const at = history.responses++;
    try {
      history.answers[at] = await send(step.value);
    } catch (error) {
      cause = error;
      history.failures[at] = error instanceof StoreError ? error.failure : { kind: "unknown" };
    }
  }
}

/** Returns the first message of an operation, unless it ends without one. */
export function firstMessage<Name extends keyof Dialects>(
  dialect: Name,
  question: Dialects[Name]["question"],
): Dialects[Name]["send"] | undefined {
  const step = replay(dialect, { question, responses: 0, answers: [], failures: [] });
  return step.kind === "send" ? step.value : undefined;
}

/** Decodes the value of a leader. */
export function toSight(record: LeaderRecord | undefined): Sight | undefined {
  return record && { ...record, value: new TextDecoder("utf-8", { ignoreBOM: true }).decode(record.value) };
}

function replay<Name extends keyof Dialects>(
  dialect: Name,
  history: History,
): Step<Dialects[Name]["send"], Dialects[Name]["result"]> {
  const current = instance(dialect);
  try {
    current.bindings[dialect](history);
    return history as History & Step<Dialects[Name]["send"], Dialects[Name]["result"]>;
  } catch (error) {
    retireIfTrapped(current, error);
    throw error;
  }
}

/** Without a `message` from the dialect, there was no response, and `cause` says why. */
function failed(failure: Failure, message: string | undefined, cause: unknown): StoreError {
  if (message !== undefined) return new StoreError(failure, message, { cause });
  const { kind, code } = cause instanceof StoreError ? cause : { kind: undefined, code: undefined };
  return new StoreError(failure, isInstance(cause, Error) ? cause.message : String(cause), { cause, kind, code });
}
