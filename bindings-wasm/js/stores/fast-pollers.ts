// Limits how many waits of a process poll often behind a foreign holder, so that they cannot flood the server (L24).
import { clock } from "../runtime/clock.js";
import { wasm } from "../wasm/module.js";
import type { CurrentWait } from "../base/pending-call.js";
import type { Instant } from "../base/vocabulary.js";

/** A wait that has had no reply for this long loses its place, because a Worker can end it without notice. In µs. */
const IDLE = 2_000_000;

/** The waits that poll often, with the times of their last refusals. */
const pollers = new Map<CurrentWait, Instant>();

/** Decides after a refusal whether `wait` polls often. It keeps its place for as long as the holder is foreign. */
export function setPace(wait: CurrentWait, isForeign: boolean): void {
  const now = clock.now();
  pollers.delete(wait);
  for (const [other, refusedAt] of pollers) {
    if (other.hasEnded || now - refusedAt > IDLE) pollers.delete(other);
  }

  wait.pollsSoon = isForeign && pollers.size < wasm().max_fast_pollers();
  if (wait.pollsSoon) pollers.set(wait, now);
}
