// One connection of the built-in Redis client.
import type { Socket } from "node:net";

import type { StoreError } from "../../base/errors.js";
import { onAbort } from "../../base/store.js";
import { builtin, isNode } from "../builtin.js";
import { networkError, timedOut } from "../failures.js";
import { KEEPALIVE } from "../timeouts.js";
import type { Listener } from "../waiters.js";
import type { Endpoint } from "./address.js";
import { dial } from "./dial.js";
import { garbledError, isScript } from "./garbled.js";
import { Resp } from "./resp.js";
import type { Answer, Command, Connection, Timeout } from "./transport.js";

/** A younger connection is kept even if its server is unusable, so that waiters do not reconnect in a loop. In ms. */
const MIN_AGE = 1_000;

/** Before Redis 7, a script's error starts with its position. */
const READ_ONLY = /^(@user_script: \d+: -)?READONLY /;

/** All sockets share it, because a chunk is decoded as soon as it is read. */
let readBuffer: Buffer | undefined;

/** The commands of the server check, which change nothing. */
const QUERY = /^(INFO|CONFIG|PUBSUB|HELLO)$/;

interface Pending {
  command: Command | undefined;
  resolve(answer: Answer): void;
  reject(error: StoreError): void;
  /** Removes the abort listener. It is `undefined` once the caller has given up. */
  settle: (() => void) | undefined;
}

/** Replies arrive in the order of the commands. An idle connection does not keep the process alive. */
export class RedisSocket implements Connection {
  /** Resolves once the server has accepted or refused the login. */
  readonly opened: Promise<this>;
  isOpen = false;
  connectTime = 0;
  /** Set once no more commands should be sent. */
  retired = false;
  isReplaced = false;
  isGarbled = false;
  refusal: Answer | undefined;
  /** Called when it has closed, if it ever worked. */
  onEnd: (() => void) | undefined;

  readonly #created = performance.now();
  readonly #resp = new Resp(builtin("node:buffer").Buffer);
  readonly #endpoint: Endpoint;
  readonly #listener: Listener | undefined;
  readonly #pending: Pending[] = [];
  readonly #stopDialling: (() => void) | undefined;
  #socket: Socket | undefined;
  #corked = false;

  /** With a `listener`, this is a connection for subscriptions. */
  constructor(endpoint: Endpoint, listener?: Listener) {
    this.#endpoint = endpoint;
    this.#listener = listener;
    const { tls, target } = endpoint;
    // TLS does not allow an IP address as the server's name.
    const named = "host" in target && !builtin("node:net").isIP(target.host) && { servername: target.host };
    this.opened = this.#logIn();
    // Every caller may have given up.
    this.opened.catch(() => {});
    this.#stopDialling = dial(target, {
      open: (address, ready) => {
        const socket = tls
          ? builtin("node:tls").connect({ ...address, ...named, ...tls() }, ready)
          : builtin("node:net").connect({ ...address, ...this.#directReads() }, ready);
        if (listener) socket.unref();
        return socket;
      },
      connected: (socket) => this.#adopt(socket),
      failed: (error) => this.#close(error),
    });
  }

  /** The time since it began to connect, in ms. */
  get age(): number {
    return Math.floor(performance.now() - this.#created);
  }

  /** The query of the server check whose reply is next, if any. */
  get pendingQuery(): Command | undefined {
    const command = this.#pending[0]?.command;
    return command && QUERY.test(`${command[0]}`) ? command : undefined;
  }

  send(command: Command, timeout?: Timeout): Promise<Answer> {
    if (this.refusal) return Promise.resolve(this.refusal);
    const socket = this.#socket;
    if (!socket || socket.destroyed) return Promise.reject(this.#error(new Error("the connection was closed"), false));
    if (this.#pending.length === 0) {
      if (!this.#listener) socket.ref();
    } else if (!this.#corked) {
      // Under load, the commands of one turn of the event loop share a system call.
      this.#corked = true;
      socket.cork();
      process.nextTick(() => {
        this.#corked = false;
        socket.uncork();
      });
    }
    socket.write(this.#resp.encode(command));
    return this.#nextReply(command, timeout);
  }

  rejected(): void {
    if (this.age > MIN_AGE) this.retire();
  }

  garbled(): void {
    this.isGarbled = true;
    this.destroy();
  }

  /** Closes the connection once every caller has its reply or has given up. */
  retire(): void {
    this.retired = true;
    if (!this.#pending.some(({ settle }) => settle)) this.#socket?.destroy();
  }

  destroy(): void {
    this.#close(new Error("the connection was closed"));
  }

  #adopt(socket: Socket): void {
    this.#socket = socket;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, KEEPALIVE);
    socket.on("data", (chunk: Buffer) => this.#decode(chunk));
    socket.on("error", (error) => this.#close(error));
    socket.on("close", () => {
      this.destroy();
      if (this.isOpen && !this.refusal) this.onEnd?.();
    });
    this.#receive({});
  }

  /** In Node, this skips the stream and a new buffer for each reply. Other runtimes emit `data` events. */
  #directReads() {
    if (!isNode()) return {};
    const buffer = (readBuffer ??= builtin("node:buffer").Buffer.allocUnsafe(2 ** 14));
    const callback = (length: number) => {
      this.#decode(buffer.subarray(0, length));
      return true;
    };
    return { onread: { buffer, callback } };
  }

  async #logIn(): Promise<this> {
    const { connectTimeout } = this.#endpoint;
    const message = `the connection timed out after ${connectTimeout} ms (connect_timeout)`;
    const timer = setTimeout(() => this.#close(new Error(message)), connectTimeout);
    timer.unref?.();
    try {
      await this.#nextReply();
      for (const command of this.#endpoint.login()) {
        const answer = await this.#sendLogin(command);
        if (answer.error === undefined) continue;
        this.refusal = answer;
        this.retire();
        break;
      }
      this.isOpen = true;
      this.connectTime = this.age;
      return this;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Redis accepts a password that it does not need only with the user's name, and Kvrocks accepts no name. */
  async #sendLogin(command: string[]): Promise<Answer> {
    const answer = await this.send(command);
    const [name, user, password] = command;
    const refusesUser = name === "AUTH" && answer.error?.startsWith("ERR wrong number of arguments");
    return refusesUser && user === "default" ? this.send([name, password!]) : answer;
  }

  #nextReply(command?: Command, timeout?: Timeout): Promise<Answer> {
    return new Promise((resolve, reject) => {
      const pending: Pending = { command, resolve, reject, settle: noop };
      this.#pending.push(pending);
      if (!timeout) return;
      const remove = onAbort(timeout, () => {
        pending.settle = undefined;
        reject(timedOut(this.#endpoint.name, true));
        // The connection may be dead.
        this.retire();
      });
      pending.settle &&= remove;
    });
  }

  #decode(chunk: Buffer): void {
    try {
      this.#resp.decode(chunk, this.#receive);
    } catch (error) {
      this.#close(error);
    }
  }

  readonly #receive = (answer: Answer, isBulkString = false): void => {
    if (this.#listener && answer.items?.[0] === "message") return this.#listener.message(answer.items[2] ?? "");
    const pending = this.#pending[0];
    if (!pending) {
      if (answer.error === undefined) return this.garbled();
      // A server that is full or in protected mode says so without being asked.
      this.refusal = answer;
      return this.retire();
    }
    const isPossible = !isScript(pending.command) || isBulkString || answer.error !== undefined;
    if (!isPossible) return this.garbled();

    this.#pending.shift();
    pending.settle?.();
    pending.resolve(answer);
    if (this.#pending.length === 0) this.#socket?.unref();
    // A former primary keeps its connections, and its name may lead to the new one.
    if (answer.error && READ_ONLY.test(answer.error)) this.rejected();
    if (this.retired) this.retire();
  };

  #close(cause: unknown): void {
    this.retired = true;
    this.#stopDialling?.();
    this.#socket?.destroy();
    for (const { settle, reject } of this.#pending.splice(0)) {
      settle?.();
      reject(this.#error(cause, this.isOpen));
    }
    this.#listener?.ended();
  }

  #error(cause: unknown, sent: boolean): StoreError {
    if (sent && this.isGarbled) return garbledError();
    return networkError(this.#endpoint.name, cause, sent, []);
  }
}

function noop(): void {}
