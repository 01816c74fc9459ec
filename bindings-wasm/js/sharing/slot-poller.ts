// Polls the slots of a semaphore in turn, so that a waiter's polls do not grow with the limit.
import { Alarm } from "../runtime/alarm.js";
import { afterAnswer, answeredAtOnce } from "../base/answered.js";
import { clock } from "../runtime/clock.js";
import type { SlotPlan } from "../generated/types.js";
import { type Protocol, locking } from "../wasm/protocol.js";
import type { Store } from "../base/store.js";
import type { Instant } from "../base/vocabulary.js";

/** The pause between two polls grows from `FIRST_PAUSE` to `PAUSE`, so a short wait ends soon. In µs. */
const FIRST_PAUSE = 5_000;
const PAUSE = 125_000;

/** The pause if polls only make up for lost wake-ups, and the least time for polling all slots. In µs. */
const LONG_PAUSE = 500_000;

/** With this pause, a day in µs, a machine in effect polls only after a hint. */
const ONLY_HINTED = 864e8;

interface Polled {
  hint(byTimer: boolean): void;
  asked: Instant;
  /** When its holder's lease ends unless it is renewed, or `Infinity` if that is unknown. */
  expires: Instant;
}

/** Returns the protocol for one caller's waits at all slots, and a function to call when they have ended. */
export function pollInTurn(store: Store, { limit, triesBeforeWaiting }: SlotPlan): [Protocol, (() => void)?] {
  const plain = locking(store);
  const pausing = (pollFloor: number): Protocol => ({
    ...plain,
    createMachine: (config, instance) =>
      plain.createMachine({ ...config, pollFloor, pollCeiling: pollFloor }, instance),
  });
  if (limit === 1) return [plain];
  // In a store's queue, a hint also replaces the watch, which takes several requests.
  if (store.waiting === "queue") return [pausing(Math.max(limit * PAUSE, LONG_PAUSE))];

  const step = store.wakesAtExpiry ? LONG_PAUSE : PAUSE;
  const slots = new Map<string, Polled>();
  let pause = FIRST_PAUSE;
  let nextPoll = clock.now() + pause;
  const alarm = new Alarm(() => {
    const now = clock.now();
    // A hidden tab's timer is late, so it makes up for the missed polls, by at most one round.
    let polls = 0;
    do {
      pause = Math.min(pause * 1.25, Math.max(step, LONG_PAUSE / (slots.size || 1)));
      nextPoll += pause;
    } while (++polls < slots.size && nextPoll <= now);
    if (nextPoll <= now) nextPoll = now + pause;
    alarm.set(nextPoll);
    // A slot whose lease has ended moves up, but never ahead of one that was asked a whole round before that.
    const due = ({ asked, expires }: Polled) => Math.min(asked + limit * step, expires > now ? Infinity : expires);
    for (const slot of [...slots.values()].sort((a, b) => due(a) - due(b)).slice(0, polls)) {
      [slot.asked, slot.expires] = [now, Infinity];
      slot.hint(true);
    }
  });
  alarm.set(nextPoll);

  const ask: Protocol["ask"] = (call, node) => {
    const { kind } = call.request;
    if (kind === "watch") Object.assign(call, { slots: limit });
    if (kind !== "acquire" && kind !== "lock") return plain.ask(call, node);
    const wasJustTried = triesBeforeWaiting && !slots.has(call.lock);
    const slot = { hint: call.hint, asked: clock.now(), expires: Infinity };
    slots.set(call.lock, slot);
    // The machine asks again as soon as it watches the slot.
    if (wasJustTried && store.waiting === "pollAndWatch") return answeredAtOnce({ kind: "busy" });
    return afterAnswer(Promise.resolve(plain.ask(call, node)), (reply) => {
      if (reply?.kind === "busy") slot.expires = clock.now() + (reply.retryAfter ?? Infinity);
      return reply;
    });
  };
  return [{ ...pausing(ONLY_HINTED), ask }, () => alarm.clear()];
}
