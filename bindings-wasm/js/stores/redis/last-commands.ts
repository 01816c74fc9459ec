import { toHex } from "../../entropy.js";
import type { Request } from "../../vocabulary.js";
import type { Command } from "./transport.js";

interface Entry {
  name: string;
  term: number | undefined;
  command: Command;
  nonceAt: number;
}

/**
 * The dialect's last command for each kind of request. A repeated request differs only in its nonce, and building a
 * command in the module takes a quarter of the client's time.
 */
export class LastCommands {
  readonly #byKind = new Map<Request["kind"], Entry>();

  get(name: string, request: Request): Command | undefined {
    const last = this.#byKind.get(request.kind);
    if (last?.name !== name || last.term !== termOf(request)) return undefined;
    return last.command.with(last.nonceAt, nonceText(request));
  }

  set(name: string, request: Request, command: Command): void {
    const nonceAt = command.lastIndexOf(nonceText(request));
    if (nonceAt > 0) this.#byKind.set(request.kind, { name, term: termOf(request), command, nonceAt });
  }

  clear(): void {
    this.#byKind.clear();
  }
}

/** Returns a request's nonce as Redis stores it. */
export function nonceText({ nonce }: Request): string {
  return toHex(nonce);
}

function termOf(request: Request): number | undefined {
  return "term" in request ? request.term : undefined;
}
