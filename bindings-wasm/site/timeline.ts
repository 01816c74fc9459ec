// Simulated time, and the record of what happened in it. Times are in microseconds.
import type { Settings } from "./settings.js";

export const SECOND = 1e6;
/** The time that a message takes. It is long, so that the arrows slope. */
export const LATENCY = 0.3 * SECOND;

export interface Message {
  from: string;
  to: string;
  sent: number;
  /** The client that it belongs to, which gives it its colour. */
  client: string;
  kind: "lock" | "routine" | "read" | "write";
  label: string;
  lost?: boolean;
}

/** A period in which a client trusts its lease, a server keeps a lease, or a client is frozen. */
export interface Span {
  lane: string;
  kind: string;
  from: number;
  to: number;
}

/** A write as the database handled it. */
export interface Write {
  at: number;
  outcome: "applied" | "damaging" | "rejected";
  /** Whether a higher token had been granted by then. */
  isStale: boolean;
  balance: number;
  /** The sum of the accepted deposits that the balance lacks. */
  missing: number;
}

/** One step of the guided tour. */
export interface Step {
  at: number;
  title: string;
  text: string;
}

export class Timeline {
  now = 0;
  /** When the run ends. A freeze may postpone that. */
  end = 30 * SECOND;
  /** The token of the latest grant. */
  newestToken = 0n;
  readonly messages: Message[] = [];
  readonly spans: Span[] = [];
  readonly writes: Write[] = [];
  readonly notes: { lane: string; at: number; label: string }[] = [];
  readonly steps: Step[] = [];
  readonly #tasks: { at: number; task: () => void }[] = [];

  constructor(readonly settings: Settings) {}

  /** Schedules a task. Tasks of the same instant run in the order in which they were scheduled. */
  at(time: number, task: () => void): void {
    this.#tasks.push({ at: Math.max(time, this.now), task });
    this.#tasks.sort((a, b) => a.at - b.at);
  }

  run(): void {
    for (let next = this.#tasks.shift(); next && next.at <= this.end; next = this.#tasks.shift()) {
      this.now = next.at;
      next.task();
    }
  }

  /** Sends a message, and calls `deliver` when it arrives. */
  send(message: Omit<Message, "sent">, deliver: () => void): void {
    this.messages.push({ ...message, sent: this.now });
    if (!message.lost) this.at(this.now + LATENCY, deliver);
  }

  begin(lane: string, kind: string): Span {
    const span = { lane, kind, from: this.now, to: Infinity };
    this.spans.push(span);
    return span;
  }

  note(lane: string, label: string): void {
    this.notes.push({ lane, at: this.now, label });
  }

  /** Adds a step to the tour, unless it has one with this title. */
  explain(title: string, text: string): void {
    if (!this.steps.some((step) => step.title === title)) this.steps.push({ at: this.now, title, text });
  }
}
