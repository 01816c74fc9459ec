// Warns once when a wait for a lock has lasted a whole TTL.
import { ChurningMap } from "../base/churning.js";
import { Alarm } from "../runtime/alarm.js";
import { clock } from "../runtime/clock.js";
import { printable } from "../base/errors.js";
import type { Instant, Micros, Token } from "../base/vocabulary.js";
import { IN_WORKER } from "../runtime/workers.js";
import { WINDOW, admitWarning, countWarning } from "./warning-limit.js";

/** One caller's wait for one name. */
export interface Wait {
  /** When the call began, which may have waited for other names first. */
  readonly since: Instant;
  readonly ttl: Micros;
  /** Returns whether the warning of a nested request is likely to follow, which says more. */
  mayBeNested(): boolean;
  /** Describes the holder, if anything is known but the token that the store has last named. It never rejects. */
  describeHolder(): Promise<string | undefined>;
  warn(message: string): void;
}

interface Warning {
  readonly name: string;
  readonly at: Instant;
  /** Whether any of the waiters that it is about still waits. */
  isCurrent: boolean;
}

/** The warnings that were given in the last `WINDOW`. */
let warnings: Warning[] = [];

/** The crowds of each store. They must not keep it alive, because a runtime may cancel a wait without notice. */
const crowdsByStore = new WeakMap<object, ChurningMap<string, Crowd>>();

/** Watches a wait until the returned function is called. */
export function watchWait(store: object, name: string, wait: Wait): () => void {
  let crowds = crowdsByStore.get(store);
  if (!crowds) {
    crowds = new ChurningMap();
    // In a Worker, a timer ends with its HTTP request, so each wait is a crowd of its own.
    if (!IN_WORKER) crowdsByStore.set(store, crowds);
  }

  const crowd = crowds.get(name) ?? new Crowd(crowds, name);
  crowd.add(wait);
  return () => crowd.delete(wait);
}

/** Notes the holder that the store has named in its latest reply to a waiter. */
export function noteHolder(store: object, name: string, token: Token | undefined): void {
  const crowd = crowdsByStore.get(store)?.get(name);
  if (crowd) crowd.holder = token;
}

/** Counts another warning about the waiters for `name`, who then get none for their long wait. */
export function noteWarning(store: object, name: string): void {
  const warning = { name, at: clock.now(), isCurrent: true };
  countWarning(warning.at);
  remember(warning);
  crowdsByStore.get(store)?.get(name)?.silence(warning);
}

/** The waits for one name in one store, with one timer for all. */
class Crowd {
  holder: Token | undefined;
  readonly #crowds: ChurningMap<string, Crowd>;
  readonly #name: string;
  readonly #waits = new Set<Wait>();
  readonly #alarm = new Alarm(() => this.#ring());
  /** No warning is due before this. It saves searching a long queue each time that the alarm rings early. */
  #due: Instant = Infinity;
  #warning: Warning | undefined;

  /** The crowd is in `crowds` until it is empty. */
  constructor(crowds: ChurningMap<string, Crowd>, name: string) {
    this.#crowds = crowds;
    this.#name = name;
    this.#alarm.unref();
    crowds.set(name, this);
  }

  add(wait: Wait): void {
    this.#waits.add(wait);
    if (!this.#warning) this.#sleep(Math.min(this.#due, wait.since + wait.ttl));
  }

  delete(wait: Wait): void {
    if (!this.#waits.delete(wait)) return;

    // A lock that is never without waiters can get stuck again.
    if (this.#warning && !this.#hasOverdueWait()) {
      this.#warning.isCurrent = false;
      this.#warning = undefined;
      this.#sleep(clock.now());
    }
    if (this.#waits.size === 0) {
      this.#alarm.clear();
      this.#crowds.delete(this.#name);
    }
  }

  silence(warning: Warning): void {
    if (this.#warning) this.#warning.isCurrent = false;
    this.#warning = warning;
    this.#alarm.clear();
  }

  #hasOverdueWait(): boolean {
    const now = clock.now();
    for (const { since, ttl } of this.#waits) {
      if (since + ttl <= now) return true;
    }
    return false;
  }

  #sleep(until: Instant): void {
    this.#due = until;
    this.#alarm.set(until);
  }

  #ring(): void {
    const now = clock.now();
    if (now < this.#due) return this.#sleep(this.#due);

    // Managers that have each opened the same URL have stores of their own.
    const earlier = warnings.find(({ name, at, isCurrent }) => name === this.#name && isCurrent && now < at + WINDOW);
    if (earlier) return this.silence({ ...earlier });

    const first = [...this.#waits].reduce((one, other) => (dueOf(other) < dueOf(one) ? other : one));
    if (now < dueOf(first)) return this.#sleep(dueOf(first));

    const warning = { name: this.#name, at: now, isCurrent: true };
    this.silence(warning);

    if (!admitWarning(now, (message) => first.warn(message))) return;

    remember(warning);
    void this.#warn(first, now - first.since);
  }

  async #warn(wait: Wait, waited: Micros): Promise<void> {
    const holder = (await wait.describeHolder()) ?? (this.holder && `another client (token ${this.holder})`);
    const known = holder ? `it is held by ${holder}` : "its holder is not known";
    const seconds = Math.round(waited / 100_000) / 10;
    wait.warn(`still waiting for "${printable(this.#name)}" after ${seconds} s: ${known}`);
  }
}

function remember(warning: Warning): void {
  warnings = [...warnings.filter(({ at }) => warning.at < at + WINDOW), warning];
}

/** The warning of a nested request comes with a renewal, so it is given half a TTL more. */
function dueOf(wait: Wait): Instant {
  return wait.since + wait.ttl * (wait.mayBeNested() ? 1.5 : 1);
}
