// Which of a store's long waiters reserves the next grant, and when that is cancelled (L20).
import { clock } from "../runtime/clock.js";
import type { Seniority } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import { type CurrentWait, PendingCall } from "../base/pending-call.js";
import type { Call } from "../base/store.js";
import type { Reply, Request } from "../base/vocabulary.js";
import type { Waiters } from "./waiters.js";

/** A store whose exclusive locks can be reserved. */
export interface Reservable {
  /** `undefined` if the store has no wake-ups. Its callers then ignore reservations. */
  readonly waiters: Waiters | undefined;
  /** Returns the payload of a lock's wake-ups. */
  payload(lock: string): string;
  /** Sends `request` for the lock of `call`. An `unwatch` cancels the waiter's reservation. */
  send(call: Call, request: Request, seniority?: Seniority): Promise<Reply>;
  /** Sends an acquire that may reserve, for a store in which that can change the pace of `wait`. */
  reserve?(call: Call, seniority: Seniority, wait: CurrentWait): Promise<Reply>;
}

/**
 * Stands for every caller that has not waited long. A store treats them all alike, so it can reuse their command. In a
 * batch on PostgreSQL, the ID 0 would ignore reservations.
 */
const NEWCOMER: Seniority = { id: 1n, ageMs: 0, reserves: false };

/** Sends an acquire with its caller's seniority. */
export function acquireInTurn(store: Reservable, call: Call): Promise<Reply> {
  const driver = PendingCall.callerOf(call);
  const wait = driver?.wait;
  if (!wait || !store.waiters) return store.send(call, call.request);
  wait.pollsSoon = false;

  const seniority: Seniority | undefined = wasm().seniority(wait, clock.now());
  if (!seniority) return store.send(call, call.request);
  if (!seniority.reserves) return store.send(call, call.request, NEWCOMER);

  const mayReserve = store.waiters.allowReserving(store.payload(call.lock), call.hint);
  if (!mayReserve) return store.send(call, call.request, { ...seniority, reserves: false });

  // A store that wraps this one may have changed the lock's name.
  const { lock, hint } = call;
  const cancel = ({ request, signal }: Call) => cancelReservation(store, { lock, hint, request, signal }, seniority);
  wait.cancelReservation = cancel;
  const sent = store.reserve?.(call, seniority, wait) ?? store.send(call, call.request, seniority);
  return sent.then(async (reply) => {
    // The driver's cancellation may have overtaken this request.
    const hasLeft = driver.wait !== wait;
    if (hasLeft && reply.kind === "busy") await cancel(call);
    return reply;
  });
}

async function cancelReservation(store: Reservable, call: Call, seniority: Seniority): Promise<void> {
  try {
    await store.send(call, { kind: "unwatch", nonce: 0n }, seniority);
  } catch {
    // The reservation expires.
  }
}
