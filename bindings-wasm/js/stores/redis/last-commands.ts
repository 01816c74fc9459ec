// Keeps the usual requests for a lock out of the WebAssembly module, where building a command and reading its reply take
// a quarter of the client's time. Anything unusual goes to the dialect. tests/last-commands.test.mjs compares the two.
import { toHex } from "../../runtime/entropy.js";
import type { RedisKeyspace, RedisLock, Seniority } from "../../generated/types.js";
import type { Reply, Request } from "../../base/vocabulary.js";
import type { Answer, Command } from "./transport.js";

export type Question = Omit<RedisLock, "keyspace">;

interface Entry {
  name: string;
  term: number | undefined;
  seniority: Seniority | undefined;
  command: Command;
  nonceAt: number;
}

/** The position of a script's first key, after `EVALSHA`, the hash and the number of keys. */
export const KEY_AT = 3;

/** Matches every name that the dialect may refuse or change. */
const UNUSUAL_NAME = /__tenure:|\p{Surrogate}/u;

/** A grant whose token is surely in range. */
const GRANT = /^granted [1-9]\d{0,17}$/;

/** The dialect's last command for each kind of request. The next one usually differs only in its nonce and its key. */
export class LastCommands {
  readonly #byKind = new Map<Request["kind"], Entry>();
  readonly #keyspace: RedisKeyspace;

  constructor(keyspace: RedisKeyspace) {
    this.#keyspace = keyspace;
  }

  get({ name, request, seniority }: Question): Command | undefined {
    const last = this.#byKind.get(request.kind);
    if (!last || last.term !== termOf(request) || last.seniority !== seniority) return undefined;

    const command = last.command.with(last.nonceAt, nonceText(request));
    if (name === last.name) return command;

    // With any of these, the dialect derives keys from the name.
    const { prefix, cluster, client } = this.#keyspace;
    if (prefix || cluster || client !== undefined || UNUSUAL_NAME.test(name)) return undefined;
    command[KEY_AT] = name;
    return command;
  }

  set({ name, request, seniority }: Question, command: Command): void {
    const nonceAt = command.lastIndexOf(nonceText(request));
    if (nonceAt > KEY_AT) this.#byKind.set(request.kind, { name, term: termOf(request), seniority, command, nonceAt });
  }

  clear(): void {
    this.#byKind.clear();
  }
}

/** Reads the answer to one of the last commands, if it grants an acquire or confirms a release. */
export function usualReply(request: Request, { text = "", error }: Answer): Reply | undefined {
  if (error !== undefined) return undefined;
  if (request.kind === "release" && text === "released") return { kind: "released" };
  if (request.kind !== "acquire" || !GRANT.test(text) || !Number.isSafeInteger(request.term)) return undefined;

  const token = BigInt(text.slice("granted ".length));
  // Redis counts whole milliseconds.
  const term = request.term - (request.term % 1_000);
  return { kind: "granted", nonce: request.nonce, token, promise: { kind: "term", term } };
}

/** Returns a request's nonce as Redis stores it. */
export function nonceText({ nonce }: Request): string {
  return toHex(nonce);
}

function termOf(request: Request): number | undefined {
  return "term" in request ? request.term : undefined;
}
