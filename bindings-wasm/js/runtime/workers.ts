// What Cloudflare Workers change for waiters. A manager may be shared by several HTTP requests there. Each must do its
// own I/O, and the runtime can cancel one without notice.
import { clock } from "./clock.js";
import type { Instant } from "../base/vocabulary.js";

const { Cloudflare } = globalThis as { Cloudflare?: { compatibilityFlags?: Record<string, boolean> } };

export const IN_WORKER = Cloudflare !== undefined;

/** Before the compatibility date 2024-10-14, one HTTP request cannot wake another, so all go to the store. */
export const CAN_WAKE = Cloudflare?.compatibilityFlags?.["handle_cross_request_promise_resolution"] !== false;

/** In ms. */
const BEAT_INTERVAL = 1_000;

/** An HTTP request without a beat for this long was cancelled by the runtime. In µs. */
const CANCELLED_AFTER = 3_000_000;

/** A timer that shows other HTTP requests that this one still runs. */
export class Heartbeat {
  readonly #onBeat: () => void;
  #lastBeat: Instant = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(onBeat: () => void) {
    this.#onBeat = onBeat;
    this.#schedule();
  }

  get isOverdue(): boolean {
    return clock.now() > this.#lastBeat + CANCELLED_AFTER;
  }

  stop(): void {
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    this.#lastBeat = clock.now();
    this.#timer = setTimeout(() => {
      this.#schedule();
      this.#onBeat();
    }, BEAT_INTERVAL);
  }
}
