// Limits the requests in flight on a client that would queue them out of sight, where a renewal could not pass them.
import { blameFirstConnect, duringFirstConnect } from "../runtime/first-connect.js";
import { IN_WORKER } from "../runtime/workers.js";
import { Backlog, type Sendable, type Urgency, urgencyOf } from "./backlog.js";
import { CONNECT_TIMEOUT } from "./timeouts.js";

const FIRST_WIDTH = 32;
const MIN_WIDTH = 8;

/** A reply is slow if it takes this many ms more than twice the time of one that waits for nothing. */
const TOLERANCE = 100;

/**
 * Renewals are sent at once, releases wait only for other releases, and the rest wait for room. The store's capacity is
 * unknown, so the window grows with each quick reply while it is in use, and shrinks with each slow one.
 * @internal
 */
export class SendWindow {
  readonly #backlog: Backlog<void>;
  readonly #inFlight: Record<Urgency, number> = { renewal: 0, release: 0, other: 0 };
  #width = FIRST_WIDTH;
  /** The time of a reply that waits for nothing, in ms. */
  #baseline = Infinity;

  /** `server` names the store in errors. */
  constructor(server: string) {
    this.#backlog = new Backlog(server);
  }

  /** Calls `send` when there is room for `call`. It must not throw, and its promise must settle at the timeout. */
  run<T>(call: Sendable, send: () => Promise<T>, urgency: Urgency = urgencyOf(call)): Promise<T> {
    // A Worker's runtime cancels requests without notice, and those would keep their room.
    if (urgency === "renewal" || IN_WORKER) return send();
    if (!this.#hasRoom(urgency)) return this.#wait(call, urgency).then(() => this.#send(urgency, send));

    call.admit?.();
    this.#inFlight[urgency]++;
    return this.#send(urgency, send);
  }

  #wait(call: Sendable, urgency: Urgency): Promise<void> {
    const waiting = this.#backlog.wait(call, urgency);
    const hasAnswered = this.#baseline < Infinity;
    if (hasAnswered) return waiting;

    // The connect may also end so late that the request is refused before its timeout.
    waiting.catch((error: unknown) => blameFirstConnect(error, CONNECT_TIMEOUT));
    return duringFirstConnect(waiting, call.signal, CONNECT_TIMEOUT);
  }

  #hasRoom(urgency: Urgency): boolean {
    const { release, other } = this.#inFlight;
    return (urgency === "release" ? release : release + other) < this.#width;
  }

  #send<T>(urgency: Urgency, send: () => Promise<T>): Promise<T> {
    const sentAt = performance.now();
    const sent = send();
    sent.then(
      () => {
        this.#answered(performance.now() - sentAt);
        this.#ended(urgency);
      },
      () => this.#ended(urgency),
    );
    return sent;
  }

  #answered(duration: number): void {
    this.#backlog.answered();
    this.#baseline = Math.min(this.#baseline, duration);

    const inFlight = this.#inFlight.release + this.#inFlight.other;
    if (duration <= 2 * this.#baseline + TOLERANCE) {
      if (inFlight > this.#width / 2) this.#width++;
    } else if (this.#width > MIN_WIDTH) {
      this.#width--;
    } else if (inFlight <= MIN_WIDTH) {
      // So few requests are not the cause: the link or the process has become slower.
      this.#baseline = duration;
    }
  }

  #ended(urgency: Urgency): void {
    this.#inFlight[urgency]--;
    if (this.#backlog.size === 0) return;

    this.#fill("release");
    this.#fill("other");
  }

  #fill(urgency: Urgency): void {
    while (this.#hasRoom(urgency)) {
      const waiting = this.#backlog.next(urgency);
      if (!waiting) return;
      this.#inFlight[urgency]++;
      waiting.serve();
    }
  }
}
