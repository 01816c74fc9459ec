// The limit on a process's warnings about long waits, for leases and transactions' locks together.
import { Alarm } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";
import type { Bindings } from "../generated/glue.js";
import type { WarningVerdict } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import type { Instant, Micros } from "../base/vocabulary.js";

/** The time within which the process's warnings are limited. */
export const WINDOW: Micros = 60_000_000;

let limit: ReturnType<Bindings["new_warning_limit"]> | undefined;

/** Returns whether a warning may be given. If it is the first that is left out, `warn` later gets their number. */
export function admitWarning(now: Instant, warn: (message: string) => void): boolean {
  limit ??= wasm().new_warning_limit();
  const verdict: WarningVerdict = limit.ask(now);
  if (verdict === "firstLeftOut") reportLeftOut(warn, now + WINDOW);
  return verdict === "log";
}

/** Counts a warning that is given in any case. */
export function countWarning(now: Instant): void {
  limit ??= wasm().new_warning_limit();
  limit.note(now);
}

function reportLeftOut(warn: (message: string) => void, due: Instant): void {
  const alarm = new Alarm(() => {
    if (clock.now() < due) return alarm.set(due);
    warn(`${limit!.take_left_out()} further long waits were not logged`);
  });
  alarm.unref();
  alarm.set(due);
}
