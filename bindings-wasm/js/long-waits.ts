// Warns once when a wait for a lock has lasted a whole TTL.
import { Alarm } from "./alarm.js";
import { clock } from "./clock.js";
import { printable } from "./errors.js";
import type { Instant, Micros, Token } from "./vocabulary.js";
import { IN_WORKER } from "./workers.js";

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

/** A process warns of at most this many waits in a `WINDOW`. The others have their turn later, if they last. */
const MAX_WARNINGS = 10;
const WINDOW: Micros = 60_000_000;

/** The latest warnings, oldest first. */
const warnings: { name: string; at: Instant }[] = [];

/** It is empty in a Worker, where a timer ends with its HTTP request, so that each wait is a crowd of its own. */
const crowds = new Map<string, Crowd>();

/** Watches a wait until the returned function is called. */
export function watchWait(name: string, wait: Wait): () => void {
  const crowd = crowds.get(name) ?? new Crowd(name);
  crowd.add(wait);
  return () => crowd.delete(wait);
}

/** Notes the holder that the store has named in its latest reply to a waiter. */
export function noteHolder(name: string, token: Token | undefined): void {
  const crowd = crowds.get(name);
  if (crowd) crowd.holder = token;
}

/** Counts a warning about the waiters for `name`, who then get no other. */
export function noteWarning(name: string): void {
  crowds.get(name)?.silence();
  if (warnings.push({ name, at: clock.now() }) > MAX_WARNINGS) warnings.shift();
}

/** The waits for one name, with one timer for all. */
class Crowd {
  holder: Token | undefined;
  readonly #name: string;
  readonly #waits = new Set<Wait>();
  readonly #alarm = new Alarm(() => this.#ring());
  /** No warning is due before this. It saves searching a long queue each time that the alarm rings early. */
  #due: Instant = Infinity;
  #hasWarned = false;

  constructor(name: string) {
    this.#name = name;
    this.#alarm.unref();
    if (!IN_WORKER) crowds.set(name, this);
  }

  add(wait: Wait): void {
    this.#waits.add(wait);
    if (!this.#hasWarned) this.#sleep(Math.min(this.#due, wait.since + wait.ttl));
  }

  delete(wait: Wait): void {
    if (!this.#waits.delete(wait) || this.#waits.size > 0) return;
    this.#alarm.clear();
    crowds.delete(this.#name);
  }

  silence(): void {
    this.#hasWarned = true;
    this.#alarm.clear();
  }

  #sleep(until: Instant): void {
    this.#due = until;
    this.#alarm.set(until);
  }

  #ring(): void {
    const now = clock.now();
    if (now < this.#due) return this.#sleep(this.#due);

    const first = [...this.#waits].reduce((one, other) => (dueOf(other) < dueOf(one) ? other : one));
    const hasRoomAt = warnings.length < MAX_WARNINGS ? 0 : warnings[0]!.at + WINDOW;
    const due = Math.max(dueOf(first), hasRoomAt);
    if (now < due) return this.#sleep(due);

    const isRepeat = IN_WORKER && warnings.some(({ name, at }) => name === this.#name && now < at + WINDOW);
    if (isRepeat) return;
    noteWarning(this.#name);
    void this.#warn(first, now - first.since);
  }

  async #warn(wait: Wait, waited: Micros): Promise<void> {
    const holder = (await wait.describeHolder()) ?? (this.holder && `another client (token ${this.holder})`);
    const known = holder ? `it is held by ${holder}` : "its holder is not known";
    const seconds = Math.round(waited / 100_000) / 10;
    wait.warn(`still waiting for "${printable(this.#name)}" after ${seconds} s: ${known}`);
  }
}

/** The warning of a nested request comes with a renewal, so it is given half a TTL more. */
function dueOf(wait: Wait): Instant {
  return wait.since + wait.ttl * (wait.mayBeNested() ? 1.5 : 1);
}
