import { Alarm } from "../alarm.js";
import { clock } from "../clock.js";
import type { Instant } from "../vocabulary.js";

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
