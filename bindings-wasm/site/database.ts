import { Fence, StaleTokenError } from "tenure";

import type { Timeline } from "./timeline.js";

export interface Deposit {
  client: string;
  token: bigint;
  /** The balance that the client read. */
  read: number;
  amount: number;
}

/** The protected resource: one balance, and optionally a fence. */
export class Database {
  balance = 0;
  #deposited = 0;
  readonly #fence = new Fence();

  constructor(readonly timeline: Timeline) {}

  install(token: bigint): void {
    if (token >= (this.#fence.highest ?? 0n)) this.#fence.install(token);
  }

  write({ client, token, read, amount }: Deposit): void {
    const { timeline } = this;
    const before = this.balance;
    let outcome: "applied" | "damaging" | "rejected" = before === read ? "applied" : "damaging";
    try {
      if (timeline.settings.fence) this.#fence.admit(token);
      this.balance = read + amount;
      this.#deposited += amount;
    } catch (error) {
      if (!(error instanceof StaleTokenError)) throw error;
      outcome = "rejected";
      timeline.explain(
        "The database rejects the stale write",
        `${client}'s write carries token ${token}, but the database has seen token ${error.highest}. It rejects the write, and the balance stays ${before}. That comparison is the fence. It needs no clock.`,
      );
    }
    const isStale = token < timeline.newestToken;
    const missing = this.#deposited - this.balance;
    timeline.writes.push({ at: timeline.now, outcome, isStale, balance: this.balance, missing });
    if (outcome === "applied" && isStale) {
      timeline.explain(
        "A stale write is accepted",
        `${client} no longer holds the lock, but the database does not know that. It accepts the write with token ${token}.`,
      );
    } else if (outcome === "applied") {
      const check = timeline.settings.fence ? "The database remembers the highest token." : "This database ignores it.";
      timeline.explain(
        `${client} deposits ${amount}`,
        `${client} read the balance ${read}, added ${amount} and wrote ${this.balance}. The write carries token ${token}. ${check}`,
      );
    } else if (outcome === "damaging") {
      timeline.explain(
        "A deposit is overwritten",
        `${client} writes ${this.balance}, computed from the balance ${read} that it read earlier. But the balance was ${before} by then. The other client's money is gone, and neither client gets an error.`,
      );
    }
  }
}
