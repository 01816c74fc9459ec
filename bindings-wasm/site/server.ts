import type { NodeReply, NodeRequest, Reply, Request } from "tenure";

import type { Span, Timeline } from "./timeline.js";

interface Holder {
  nonce: bigint;
  token: bigint;
  client: string;
  span: Span;
}

/** A lock store, or one node of a quorum. It keeps one holder and a token counter. */
export class Server {
  #counter = 0n;
  #holder: Holder | undefined;
  #lostData = false;

  constructor(
    readonly timeline: Timeline,
    readonly name: string,
  ) {}

  loseData(): void {
    this.#free();
    this.#counter = 0n;
    this.#lostData = true;
    this.timeline.note(this.name, "data lost");
    const consequence = this.timeline.settings.abstains
      ? "It notices the loss and refuses to vote, as Tenure's RedLock makes it do."
      : "It has forgotten both the holder and its token counter, and will vote for the next client that asks.";
    this.timeline.explain("A server restarts empty", consequence);
  }

  /** Executes a request. A server that abstains does not reply. */
  execute(request: Request | NodeRequest, client: string): Reply | NodeReply | undefined {
    if (this.#lostData && this.timeline.settings.abstains) return undefined;
    const { nonce } = request;
    const holder = this.#holder;
    if (request.kind === "acquire" || request.kind === "lock") {
      if (holder && holder.nonce !== nonce) return { kind: "busy" };
      const { term } = request;
      const accepted = request.kind === "lock" && request.guess > this.#counter;
      if (accepted) this.#counter = request.guess;
      else if (request.kind === "acquire" && !holder) this.#counter++;
      const token = holder?.token ?? this.#counter;
      if (!holder) this.#keep({ nonce, token, client, span: this.timeline.begin(this.name, client) }, term);
      return request.kind === "lock"
        ? { kind: "locked", nonce, term, accepted, counter: this.#counter }
        : { kind: "granted", nonce, token, promise: { kind: "term", term } };
    }
    if (holder?.nonce !== nonce) return { kind: "gone" };
    if (request.kind === "raise") {
      if (request.token <= this.#counter) return { kind: "higher", counter: this.#counter };
      this.#counter = request.token;
      return { kind: "raised" };
    }
    if (request.kind === "renew") {
      this.#keep({ ...holder }, request.term);
      return { kind: "renewed", term: request.term };
    }
    this.#free();
    return { kind: "released" };
  }

  #keep(holder: Holder, term: number): void {
    const { timeline } = this;
    this.#holder = holder;
    timeline.at(timeline.now + term / timeline.settings.speed, () => {
      if (this.#holder !== holder) return;
      this.#free();
      timeline.note(this.name, "expired");
      timeline.explain(
        `${holder.client}'s lease expires`,
        `The store got no renewal in time. It cannot tell a slow client from a dead one, so it frees the lock. It has no way to stop ${holder.client}.`,
      );
    });
  }

  #free(): void {
    if (this.#holder) this.#holder.span.to = this.timeline.now;
    this.#holder = undefined;
  }
}
