import { Alarm } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";
import type { Instant } from "../base/vocabulary.js";

/** Resolves once `event` has settled, or at `end`, whichever comes first. @internal */
export function waitUntil(end: Instant, event: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const finish = () => {
      alarm.clear();
      resolve();
    };
    const review = () => (clock.now() < end ? alarm.set(end) : finish());

    const alarm = new Alarm(review);
    event.then(finish, finish);
    review();
  });
}
