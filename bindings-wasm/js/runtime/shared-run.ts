// A Worker's runtime cancels an HTTP request without settling its promises, so other requests cannot simply await them.
import { IN_WORKER } from "./workers.js";

/** How often each caller in a Worker looks at the run, in ms. Its starter thereby shows that it is alive. */
const LOOK_INTERVAL = 100;

/** In a Worker, a run whose starter has not looked for this long was cancelled. In ms. */
const CANCELLED_AFTER = 250;

interface Run {
  readonly done: Promise<unknown>;
  seenAt: number;
}

/** Work that concurrent callers need only once, such as the check of a server. */
export class SharedRun {
  readonly #replaceAfter: number;
  #run: Run | undefined;

  /** Other edge runtimes cancel work too, so there a run is replaced after `timeout` ms. */
  constructor(timeout: number) {
    this.#replaceAfter = IN_WORKER ? CANCELLED_AFTER : timeout;
  }

  /** Resolves once `isDone`, which a successful `work` must make true. Rejects if the run that it has joined fails. */
  async until(isDone: () => unknown, work: () => Promise<unknown>): Promise<void> {
    let own: Run | undefined;
    while (!isDone()) {
      const now = performance.now();
      if (own) own.seenAt = now;
      if (!this.#run || now > this.#run.seenAt + this.#replaceAfter) own = this.#run = this.#start(work, now);

      const { done } = this.#run;
      await (IN_WORKER ? Promise.race([done, new Promise((resolve) => setTimeout(resolve, LOOK_INTERVAL))]) : done);
    }
  }

  #start(work: () => Promise<unknown>, seenAt: number): Run {
    const done = work().finally(() => {
      // A run that was replaced may still end, and must not remove its replacement.
      if (this.#run?.done === done) this.#run = undefined;
    });
    return { done, seenAt };
  }
}
