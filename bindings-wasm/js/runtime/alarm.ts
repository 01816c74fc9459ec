import { clock } from "./clock.js";
import type { Instant } from "../base/vocabulary.js";

/** The longest delay that `setTimeout` takes, in ms. */
export const MAX_TIMEOUT = 2 ** 31 - 1;

/** Timers stop while the host is suspended, but leases do not. So the clock is checked this often, in µs. */
const MAX_SLEEP = 1_000_000;

/** The timers as they were at load time. A test may replace the global ones, and remove its own without running them. */
const { setTimeout: setOriginal, clearTimeout: clearOriginal } = globalThis;

type Timer = ReturnType<typeof setTimeout>;

/** One timer that rings no later than asked. It may ring earlier, so most calls to `set` need no new timer. */
export class Alarm {
  readonly #ring: () => void;
  #timer: Timer | undefined;
  /** An original timer, which backs up a replaced one. */
  #backup: Timer | undefined;
  /** The callback of both timers. That of an earlier timer, which could not be cleared, does nothing. */
  #expire: (() => void) | undefined;
  #due = Infinity;
  #background = false;

  constructor(ring: () => void) {
    this.#ring = ring;
  }

  /** When the alarm rings next, or `Infinity`. */
  get due(): Instant {
    return this.#due;
  }

  set(until: Instant): void {
    if (until === Infinity) return this.clear();
    // In a hidden page, Chrome runs a chain of timers only once a minute, so a single one must do.
    const hidden = globalThis.document?.hidden;
    if (this.#due <= until && !hidden) return;
    this.clear();
    const now = clock.now();
    this.#due = hidden ? until : Math.min(until, now + MAX_SLEEP);
    const delay = Math.min(Math.max(Math.ceil((this.#due - now) / 1_000), 0), MAX_TIMEOUT);
    // V8 would put a function that is assigned where it is written into the old generation, and the owner with it.
    const expire = () => {
      if (this.#expire !== expire) return;
      this.#disarm();
      this.#ring();
    };
    this.#expire = expire;
    this.#timer = setTimeout(expire, delay);
    if (setTimeout !== setOriginal) this.#backup = backUp(expire, delay);
    if (this.#background) this.unref();
  }

  clear(): void {
    if (this.#due !== Infinity) clearTimeout(this.#timer);
    this.#disarm();
  }

  /** From now on, the alarm does not keep the process alive. */
  unref(): void {
    this.#background = true;
    if (this.#due !== Infinity) unref(this.#timer);
  }

  #disarm(): void {
    if (this.#backup !== undefined) clearOriginal(this.#backup);
    this.#backup = this.#expire = undefined;
    this.#due = Infinity;
  }
}

/** Starts an original timer that keeps neither the process nor `expire` alive. Older Workers have no `WeakRef`. */
function backUp(expire: () => void, delay: number): Timer | undefined {
  if (typeof WeakRef !== "function") return undefined;
  const weak = new WeakRef(expire);
  const timer = setOriginal(() => weak.deref()?.(), delay);
  unref(timer);
  return timer;
}

function unref(timer: Timer | undefined): void {
  const { Deno } = globalThis as { Deno?: { unrefTimer(id: number): void } };
  if (typeof timer === "number") Deno?.unrefTimer(timer);
  else timer?.unref?.();
}
