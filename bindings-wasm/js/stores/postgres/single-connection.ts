// Orders the statements for a client that takes one at a time. In its own queue, a renewal could not pass the others.
import { Backlog, type Sendable, type Urgency } from "../backlog.js";

/** @internal */
export class SingleConnection {
  readonly #backlog = new Backlog<void>("PostgreSQL");
  #isBusy = false;

  /** Calls `send` in its turn, which lasts until the client has ended the statement, also after a timeout. */
  async run<T>(call: Sendable, send: () => Promise<T>, urgency: Urgency): Promise<T> {
    await this.#backlog.wait(call, urgency, () => this.#serveIfIdle());
    try {
      const result = await send();
      this.#backlog.answered();
      return result;
    } finally {
      this.#isBusy = false;
      this.#serveIfIdle();
    }
  }

  #serveIfIdle(): void {
    const waiting = this.#isBusy ? undefined : this.#backlog.next("renewal", "release", "other");
    if (!waiting) return;
    this.#isBusy = true;
    waiting.serve();
  }
}
