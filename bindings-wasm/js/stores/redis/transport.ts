// What the Redis store needs from a way of reaching the server: TCP, HTTP or the user's client.
import type { ChurningSet } from "../../base/churning.js";
import { StoreError } from "../../base/errors.js";
import { isInstance } from "../../base/realms.js";
import type { Call, Renewer } from "../../base/store.js";
import type { Listener } from "../waiters.js";

/** A command's name and arguments. */
export type Command = (string | Uint8Array)[];

/** A reply: a string, the elements of an array or a map, or an error without its leading `-`. */
export interface Answer {
  text?: string;
  items?: string[];
  /** The elements of an array that is the second of `items`, as in the reply to `SCAN`. */
  nested?: string[];
  error?: string;
  /** The status of an HTTP response that failed temporarily. */
  failedWith?: number;
  /** Set if the client may have sent the command more than once. */
  repeated?: boolean;
}

/** Aborts when the caller stops waiting. Use `onAbort`: reading the signal of a `Call` is slow. */
export type Timeout = Pick<Call, "signal">;

/** One connection, or one period in which the user's client is connected. Its server is checked once. */
export interface Connection {
  /** Rejects with a `StoreError` if no reply arrives. */
  send(command: Command, timeout: Timeout): Promise<Answer>;
  /** The error with which the server refused the login. Every command gets it as its reply. */
  readonly refusal?: Answer | undefined;
  /** Set once no more commands should be sent. */
  readonly retired?: boolean;
  /** Set if it was closed because another connection to its server answered first. */
  readonly isReplaced?: boolean;
  /** How long it took to open, in ms. */
  readonly connectTime?: number;
  /** The nodes to check instead of the connection itself, if it leads to a whole cluster. */
  nodes?(): Connection[];
  /** Set once a reply was impossible. One that has arrived may then be another command's. */
  readonly isGarbled?: boolean;
  /** Reports that the reply to the script `command` was impossible. Only connections that pipeline have it. */
  garbled?(command: Command): void;
  /** Reports that the server failed its check. Its name may lead to another server by now. */
  rejected?(): void;
}

export type Verb = "subscribe" | "unsubscribe";

/** Sends a command on a connection for subscriptions, after the earlier ones for its channel, and returns the reply. */
export type Subscriber<Reply = unknown> = (verb: Verb, channel: string) => Promise<Reply>;

/** Where a client's keys are, as far as it knows. */
export interface Location {
  database?: unknown;
  address?: string | undefined;
}

export interface Transport {
  /** For tickets. */
  location?(): Location;
  /** Texts that must not appear in an error. */
  readonly secrets: string[];
  /** The prefix that the user's client is configured with. Commands already contain it. */
  readonly keyPrefix?: string;
  /** Whether a connection leads to one fixed server, whose restart can be noticed. Sentinel and REST hide that. */
  readonly hasFixedServer?: boolean;
  /** The holders that it tells of each connection that has ended. */
  readonly renewers?: ChurningSet<Renewer>;
  /** The subscriptions that it moves when its server may have changed. */
  readonly listeners?: Set<Listener>;
  /** How long a query of the self-check may go unanswered, in ms, if a gateway may ignore it. */
  readonly silence?: number;
  /** In ms. */
  readonly connectTimeout: number;
  /** The warning for a timeout, if the user's client would keep a connection that has gone silent. */
  readonly timeoutWarning?: string | undefined;
  /** Returns a connection for the lock or resource `name`. */
  connect(name: string, timeout: Timeout): Connection | Promise<Connection>;
  /** Follows a cluster's `MOVED` error for `name`. Without it, the client is expected to do that. */
  moved?(name: string, error: string): void;
  /** Opens a connection for subscriptions. */
  listen?(listener: Listener): Promise<Subscriber<Answer>>;
  /** Called for each store that uses it. That store calls `close` at most once. */
  open?(): void;
  /** Closes the connections that it opened itself, unless another store uses them. */
  close?(): void;
}

/** Returns the error of a request that the user's client may have sent again, on a new connection. */
export function reconnectedError(): StoreError {
  return new StoreError({ kind: "unknown" }, "the Redis client reconnected", { kind: "unreachable" });
}

/** Converts a decoded reply, in any of the forms that clients and REST gateways use. */
export function toAnswer(value: unknown): Answer {
  if (typeof value !== "object" || ArrayBuffer.isView(value) || isInstance(value, String)) {
    return { text: toText(value) };
  }
  if (value === null) return {};
  const items = Array.isArray(value) ? value : (isInstance(value, Map) ? [...value] : Object.entries(value)).flat();
  return { items: items.map(toText), ...(Array.isArray(items[1]) && { nested: items[1].map(toText) }) };
}

function toText(value: unknown): string {
  return ArrayBuffer.isView(value) ? new TextDecoder().decode(value as Uint8Array) : String(value ?? "");
}
