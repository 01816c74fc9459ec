// `fenced` with a token that was received, and no lease.
import { sharedByCopies } from "../base/copies.js";
import { Fence } from "../wasm/fence.js";
import { toName } from "../lease/arguments.js";
import { checkResource } from "../stores/resource.js";
import { warnEachTime } from "../stores/self-check.js";
import type { Micros, Token } from "../base/vocabulary.js";
import { CAN_WAKE, IN_WORKER } from "../runtime/workers.js";
import { toArguments, toSettings } from "./arguments.js";
import { Call } from "./call.js";
import type { Caller } from "./caller.js";
import { openBlocks } from "./enclosing.js";
import { FencedQueue } from "./queue.js";
import type { FencedBlock, FencedOptions } from "../lease/types.js";

/** Two default TTLs. */
const DEFAULT_TIMEOUT: Micros = 60_000_000;

/** A Worker's runtime cancels calls without notice, so there only this many of the latest queues are kept. */
const WORKER_CAPACITY = 1_024;

/** The queue of each name that has a call. */
const queues = /* @__PURE__ */ sharedByCopies("fencedQueues", new Map<string, FencedQueue>());

/**
 * Like `HeldLease.fenced`, for a service that has received the lock's name and a token, as in a request or a `Ticket`.
 * Calls for one name wait for each other in the process, and must not be nested. `timeout` is 60 s by default.
 *
 * The caller's reads must be fenced too. Accept tokens only from callers that you trust, because a huge one locks every
 * holder out. Rejects with a `RangeError` unless `token` is a `bigint` from 1 to 2^63 - 1.
 */
export function fenced<Database extends object, T>(
  name: string,
  token: Token,
  database: Database,
  block: FencedBlock<Database, T>,
): Promise<T>;
export function fenced<Database extends object, T>(
  name: string,
  token: Token,
  database: Database,
  options: FencedOptions,
  block: FencedBlock<Database, T>,
): Promise<T>;
export async function fenced(name: string, token: Token, ...args: unknown[]): Promise<unknown> {
  const given = toArguments(args, "name, token, ");
  // A permit's token comes with the name of its slot, whose suffix does not count.
  toName(checkResource(name).replace(/~slot~\d{1,10}$/, ""));
  // An empty fence admits every valid token.
  new Fence().admit(token);
  const settings = toSettings(given);

  const queue = queueOf(name);
  if (token > (queue.newestToken ?? 0n)) queue.newestToken = token;

  const caller: Caller = {
    claims: [{ resource: name, token }],
    defaultTimeout: DEFAULT_TIMEOUT,
    queue,
    warn: (message) => warnEachTime({}, message),
  };
  try {
    return await new Call(caller, settings, openBlocks()).run(given.block);
  } finally {
    if (queue.isIdle && queues.get(name) === queue) queues.delete(name);
  }
}

function queueOf(name: string): FencedQueue {
  const queue = queues.get(name) ?? new FencedQueue({ spansRequests: IN_WORKER });
  if (CAN_WAKE) queues.set(name, queue);
  if (IN_WORKER && queues.size > WORKER_CAPACITY) queues.delete(queues.keys().next().value!);
  return queue;
}
