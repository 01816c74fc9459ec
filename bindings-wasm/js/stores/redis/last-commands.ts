import { toHex } from "../../runtime/entropy.js";
import type { RedisLock, Seniority } from "../../generated/types.js";
import type { Request } from "../../base/vocabulary.js";
import type { Command } from "./transport.js";

type Question = Omit<RedisLock, "keyspace">;

interface Entry {
  name: string;
  term: number | undefined;
  seniority: Seniority | undefined;
  command: Command;
  nonceAt: number;
}

/**
 * The dialect's last command for each kind of request. A repeated request differs only in its nonce, and building a
 * command in the module takes a quarter of the client's time.
 */
export class LastCommands {
  readonly #byKind = new Map<Request["kind"], Entry>();

  get({ name, request, seniority }: Question): Command | undefined {
    const last = this.#byKind.get(request.kind);
    if (last?.name !== name || last.term !== termOf(request) || last.seniority !== seniority) return undefined;
    return last.command.with(last.nonceAt, nonceText(request));
  }

  set({ name, request, seniority }: Question, command: Command): void {
    const nonceAt = command.lastIndexOf(nonceText(request));
    if (nonceAt > 0) this.#byKind.set(request.kind, { name, term: termOf(request), seniority, command, nonceAt });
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
