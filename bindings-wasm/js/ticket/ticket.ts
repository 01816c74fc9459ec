import { instanceTag } from "../base/instance-tag.js";
import { printable } from "../base/errors.js";
import type { TicketContents } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import type { Token } from "../base/vocabulary.js";

/**
 * The right to extend or release one grant of a lock. It is not a lease: nothing renews it or signals its loss, and two
 * processes with one ticket would be two holders with one token, so fence every write. It is a secret, and only `expose`
 * shows its text.
 */
export class Ticket {
  /** The name of the lock. */
  readonly name: string;
  /** The fencing token. Send it with every write. */
  readonly token: Token;
  readonly #text: string;

  /** Parses the result of `expose`, from any of Tenure's clients. Throws a `TypeError` that does not quote it. */
  constructor(text: string) {
    const { name, grant } = parse(text);
    this.name = name;
    this.token = grant.token;
    this.#text = text.trim();
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "Ticket");
  }

  /** Returns the text to pass to another process. Keep it out of logs, URLs and command lines. */
  expose(): string {
    return this.#text;
  }

  toString(): string {
    return `the ticket for "${printable(this.name)}" with token ${this.token}`;
  }
}

/** @internal */
export function contentsOf(ticket: Ticket | string): TicketContents {
  // It may be from the package's other build.
  return parse(typeof (ticket as Ticket)?.expose === "function" ? (ticket as Ticket).expose() : ticket);
}

function parse(text: unknown): TicketContents {
  if (typeof text !== "string") throw new TypeError("a ticket is a Ticket, or the string from its expose()");
  const parsed: TicketContents | string = wasm().ticket_parse(text);
  if (typeof parsed === "string") throw new TypeError(parsed);
  return parsed;
}
