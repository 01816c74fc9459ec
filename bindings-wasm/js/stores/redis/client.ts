// A transport over the user's own client. Commands are only sent while it is connected: in its offline queue they
// would pile up during an outage, and run after the caller has given up.
import { ChurningSet } from "../../base/churning.js";
import { entropy, toHex } from "../../runtime/entropy.js";
import { StoreError } from "../../base/errors.js";
import { type Renewer, onAbort } from "../../base/store.js";
import { networkError, permanent, timedOut } from "../failures.js";
import { unlessAborted } from "../self-check.js";
import { CONNECT_TIMEOUT } from "../timeouts.js";
import type { Listener } from "../waiters.js";
import type { Query } from "./choices.js";
import { garbledError, isScript } from "./garbled.js";
import {
  type Answer,
  type Command,
  type Connection,
  type Location,
  type Subscriber,
  type Timeout,
  type Transport,
  reconnectedError,
  toAnswer,
} from "./transport.js";

export interface Emitter {
  on(event: string, listener: (...values: any[]) => void): unknown;
  off(event: string, listener: (...values: any[]) => void): unknown;
}

export type Send = (command: Command) => Promise<unknown>;

/** The operations in which client libraries differ. */
export interface ClientAdapter {
  client: Emitter;
  keyPrefix: string;
  password: unknown;
  /** The options in the client's URL. */
  query: Query;
  /** Returns the options that a pool reveals only once it is connected. */
  pooledQuery?: (() => Promise<Query>) | undefined;
  /** Not so with Sentinel or a cluster. */
  hasFixedServer: boolean;
  /** The options with which the client would replace a silent connection, unless it has them. */
  missingOptions: string | undefined;
  location(): Location;
  /** Starts connecting, if the client waits for that. */
  connect?(): void;
  /** Closes a client that is Tenure's own. `connect` opens it again. */
  disconnect?(): void;
  state(): "ready" | "connecting" | "closed";
  send: Send;
  /** The nodes of a cluster. */
  nodes?: (() => Send[]) | undefined;
  listen(listener: Listener): Promise<Subscriber>;
}

type ClientConnection = Connection & { isGarbled: boolean };

const SERVER = "Redis";

const NO_PROMISES =
  "the Redis client's commands return no promises: pass the client itself, not a wrapper with callbacks";

/** An ioredis cluster reports a closed connection as `-node`, and node-redis's Sentinel client as `client-error`. */
const INTERRUPTIONS = ["ready", "topology-change", "-node", "client-error"];

export class ClientTransport implements Transport {
  readonly secrets: string[];
  readonly keyPrefix: string;
  readonly query: Query;
  readonly pooledQuery: ClientAdapter["pooledQuery"];
  readonly hasFixedServer: boolean;
  readonly renewers = new ChurningSet<Renewer>();
  readonly listeners = new Set<Listener>();
  readonly timeoutWarning: string | undefined;
  readonly connectTimeout = CONNECT_TIMEOUT;
  readonly location: () => Location;
  readonly #adapter: ClientAdapter;
  #openStores = 0;
  #connection: ClientConnection | undefined;
  #connecting: Promise<Connection> | undefined;
  /** Counts the events around which a client sends its unanswered commands again. */
  #interruptions = 0;
  /** The first key of a script that got an impossible reply, until the replies are shown to be in order again. */
  #garbledKey: Command[number] | undefined;

  constructor(adapter: ClientAdapter) {
    this.#adapter = adapter;
    this.keyPrefix = adapter.keyPrefix;
    this.query = adapter.query;
    this.pooledQuery = adapter.pooledQuery;
    this.hasFixedServer = adapter.hasFixedServer;
    this.timeoutWarning =
      adapter.missingOptions &&
      `a request to Redis timed out, and your client keeps a connection that has gone silent: create it with ${adapter.missingOptions}`;
    this.location = adapter.location;
    this.secrets = typeof adapter.password === "string" ? [adapter.password] : [];
    for (const event of ["ready", "topology-change"]) adapter.client.on(event, () => this.#forgetServer());
    adapter.client.on("ready", () => (this.#garbledKey = undefined));
    for (const event of INTERRUPTIONS) adapter.client.on(event, () => this.#interruptions++);

    // Tenure's own client reconnects only for a request.
    const reconnections = adapter.disconnect ? ["end"] : ["ready", "topology-change"];
    const renewSoon = () => [...this.renewers].forEach((holder) => holder.renewSoon());
    for (const event of reconnections) adapter.client.on(event, renewSoon);
  }

  open(): void {
    this.#openStores++;
  }

  close(): void {
    this.#openStores--;
    if (this.#openStores === 0) this.#adapter.disconnect?.();
  }

  connect(_name: string, timeout: Timeout): Connection | Promise<Connection> {
    this.#adapter.connect?.();
    const state = this.#adapter.state();
    if (state === "ready" && this.#garbledKey !== undefined) return this.#checkOrder(this.#garbledKey, timeout);
    if (state === "ready") return this.#current();
    if (state === "closed") throw permanent("unreachable", "the Redis client is closed: connect it first");
    this.#connecting ??= this.#nextAttempt();
    return unlessAborted(timeout.signal, () => timedOut(SERVER, false), this.#connecting);
  }

  async listen(listener: Listener): Promise<Subscriber<Answer>> {
    const refused = (error: unknown) => this.#errorReply(error, false);
    try {
      const send = await this.#adapter.listen(listener);
      return (verb, channel) => send(verb, channel).then(toAnswer, refused);
    } catch (error) {
      const refusal = refused(error);
      return async () => refusal;
    }
  }

  /** The server may be another one now. It is checked again, and waiters subscribe there. */
  #forgetServer(): void {
    this.#connection = undefined;
    // Each is replaced by a new one, so this needs a copy.
    for (const listener of Array.from(this.listeners)) listener.moved();
  }

  #current(): Connection {
    const { send, nodes } = this.#adapter;
    if (this.#connection) return this.#connection;

    const connection: ClientConnection = {
      ...this.#over(send),
      ...(nodes && { nodes: () => nodes().map((node) => this.#over(node)) }),
      isGarbled: false,
      garbled: (script) => this.#distrust(connection, script),
    };
    this.#connection = connection;
    return connection;
  }

  /** The client is the application's, so it is not closed. */
  #distrust(connection: ClientConnection | undefined, script: Command): void {
    if (!connection || connection.isGarbled) return;
    connection.isGarbled = true;
    this.#garbledKey = script[3];
    this.#connection = undefined;
  }

  /** Returns a connection if a random text comes back as its own reply. `key` selects the node of a cluster. */
  async #checkOrder(key: Command[number], timeout: Timeout): Promise<Connection> {
    const text = toHex(entropy());
    const echo = this.#over(this.#adapter.send).send(["EVAL", "return ARGV[1]", "1", key, text], timeout);
    const answer = await echo.catch(() => undefined);
    if (answer?.text !== text) throw new StoreError({ kind: "notSent" }, garbledError().message, { kind: "other" });

    this.#garbledKey = undefined;
    return this.#current();
  }

  #over(send: Send): Connection {
    return {
      send: (command, timeout) =>
        new Promise((resolve, reject) => {
          const before = this.#connection;
          const interruptions = this.#interruptions;
          const sent = send(command);
          if (typeof sent?.then !== "function") throw permanent("other", NO_PROMISES);
          const settle = onAbort(timeout, () => reject(timedOut(SERVER, true)));
          const failed = async (error: unknown) => {
            const answer = this.#errorReply(error, true);
            if (this.#connection === before) return answer;
            // ioredis sends a command again after it reconnects, so the refusal may be that of a second copy.
            throw reconnectedError();
          };
          const answered = (value: unknown) => {
            settle();
            const answer = toAnswer(value);
            // After a timeout, no request is left that would notice.
            const isString = answer.text !== undefined && typeof value !== "number";
            if (isScript(command) && !isString) this.#distrust(before, command);
            resolve({ ...answer, repeated: this.#interruptions !== interruptions });
          };
          sent.then(
            answered,
            // After a timeout, `resolve` would ignore the promise, and leave its rejection unhandled.
            (error) => (settle(), failed(error).then(resolve, reject)),
          );
        }),
    };
  }

  /** Waits for the outcome of the client's next attempt to connect. */
  #nextAttempt(): Promise<Connection> {
    const { client } = this.#adapter;
    return new Promise<unknown>((resolve) => {
      const events = ["ready", "error", "end"];
      const settle = (error: unknown) => {
        for (const event of events) client.off(event, settle);
        this.#connecting = undefined;
        resolve(error);
      };
      for (const event of events) client.on(event, settle);
    }).then((error) => {
      if (this.#adapter.state() === "ready") return this.#current();
      const refusal = this.#errorReply(error ?? new Error("the client was closed"), false);
      return { refusal, send: async () => refusal };
    });
  }

  /** Returns the server's error reply, and throws any other error. A client's error may contain the login command. */
  #errorReply(error: unknown, sent: boolean): Answer {
    const cause = (Object(error) as { lastNodeError?: unknown }).lastNodeError ?? error;
    const { message, code } = Object(cause) as { message?: string; code?: string };
    if (!code && /^([A-Z]{3,}|@user_script:) /.test(`${message}`)) return { error: message! };
    throw networkError(SERVER, cause, sent, this.secrets);
  }
}
