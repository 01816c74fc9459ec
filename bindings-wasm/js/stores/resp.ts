import type { Socket } from "node:net";

import { StoreError } from "../errors.js";
import { wasm } from "../module.js";
import { type TlsFiles, readOptions } from "./redis-options.js";
import { type Warn, unlessAborted, warner } from "./self-check.js";

/** What an error begins with. */
const MINUS = 0x2d;

/** How much of an answer the module is shown: its first line says how long it is. */
const GLANCE = 2 ** 12;

/** The longest answer that is waited for, in bytes. Whoever asked says whether it is of use. */
const LONGEST = 2 ** 20;

/** How long it may take to connect and to be let in, in ms, however little time a request has. */
const PATIENCE = 5_000;

/** No connection is left that is younger, in ms: or who waits would dial all the time. */
const NEWS = 1_000;

/** Begins to connect, and says when that is done: nothing is sent before. */
type Dial = (connected: () => void) => Socket;

/** Checks the server behind `link`, to which `send` leads, and throws if it must not be used. */
export type Check = (
  link: object,
  send: (command: Uint8Array, signal: AbortSignal) => Promise<Uint8Array>,
) => Promise<void>;

interface Waiting {
  resolve(answer: Uint8Array): void;
  reject(error: StoreError): void;
}

/**
 * The way to a Redis server: a connection, made when it is needed, and anew after it broke. A server that has become
 * a replica keeps its connections, and its name may lead to the new primary, so such a connection is left.
 */
export class Connection {
  readonly #host: string;
  readonly #dial: Dial;
  readonly #greeting: string[][] = [];
  #link: Promise<Link> | undefined;

  /** An address that cannot be followed is an error here: later it would pass for a server that does not answer. */
  constructor(url: URL, warn: Warn = warner({})) {
    const { hostname, port, protocol, username, password, pathname } = url;
    if (!/^(\/\d*)?$/.test(pathname))
      throw new TypeError("what follows the host of redis:// is the number of a database");
    const database = pathname.slice(1);
    const files = readOptions(url, Number(database), warn);
    this.#host = url.host;
    const host = hostname.replace(/^\[|\]$/g, "") || "localhost";
    const address = { host, port: Number(port || 6379), noDelay: true };
    if (protocol === "rediss:") {
      const tls = builtin("node:tls");
      const pem = readFiles(files);
      this.#dial = (connected) => tls.connect({ ...address, ...pem, servername: host }, connected);
    } else {
      const net = builtin("node:net");
      this.#dial = (connected) => net.connect(address, connected);
    }
    if (password) this.#greeting.push(["AUTH", decoded(username) || "default", decoded(password)]);
    // Not everybody may SELECT, and a connection begins with 0.
    if (Number(database) > 0) this.#greeting.push(["SELECT", database]);
  }

  /** Sends a command, and gives back its whole answer. The connection that carries it must pass `check` first. */
  async exchange(command: Uint8Array, signal: AbortSignal, check?: Check): Promise<Uint8Array> {
    const late = () => new StoreError({ kind: "notSent" }, `no connection to ${this.#host} in time`);
    const link = await unlessAborted(signal, late, (this.#link ??= this.#open()));
    if (check && !link.refusal) {
      await check(link, (query, timeout) => link.send(query, timeout)).catch((error: unknown) => {
        // The name may lead to another server by now.
        if (link.age() > NEWS) link.leave();
        throw error;
      });
    }
    const answer = link.refusal ?? (await link.send(command, signal));
    if (link.age() > NEWS && isReadOnly(answer)) link.leave();
    return answer;
  }

  #open(): Promise<Link> {
    const over = () => {
      if (this.#link === opened) this.#link = undefined;
    };
    const opened: Promise<Link> = new Link(this.#host, this.#dial, over).greet(this.#greeting);
    return opened;
  }
}

/** One connection. Answers come in the order of the commands. */
class Link {
  readonly #made = performance.now();
  readonly #socket: Socket;
  readonly #connected: Promise<unknown>;
  #waiting: Waiting[] = [];
  /** How many wait for an answer and have not given up. */
  #patient = 0;
  #left = false;
  #received = new Uint8Array();
  #greeted = false;
  /** What the server answered to the greeting, if that was an error: whoever asks anything is told so. */
  refusal: Uint8Array | undefined;

  /** `over` is called once no more should be sent. */
  constructor(
    private readonly host: string,
    dial: Dial,
    private readonly over: () => void,
  ) {
    let trouble: Error | undefined;
    this.#connected = this.#answer();
    const socket = (this.#socket = dial(() => this.#waiting.shift()?.resolve(new Uint8Array())));
    socket.on("data", (more: Uint8Array) => this.#take(more));
    socket.on("error", (error) => (trouble = error));
    socket.on("close", () => {
      over();
      const kind = this.#greeted ? "unknown" : "notSent";
      const error = new StoreError({ kind }, `no answer from ${host}`, { cause: trouble });
      for (const { reject } of this.#waiting.splice(0)) reject(error);
    });
  }

  /** Says each command once the one before it was accepted. */
  async greet(commands: string[][]): Promise<Link> {
    const bulk = (word: string) => `$${new TextEncoder().encode(word).length}\r\n${word}\r\n`;
    const patience = setTimeout(() => this.#socket.destroy(), PATIENCE);
    try {
      await this.#connected;
      for (const words of commands) {
        const answer = await this.#say(`*${words.length}\r\n${words.map(bulk).join("")}`);
        if (answer[0] === MINUS) {
          this.refusal = answer;
          this.leave();
          return this;
        }
      }
      this.#greeted = true;
      // Whoever wanted it may have given up.
      this.#socket.unref();
      return this;
    } finally {
      clearTimeout(patience);
    }
  }

  /** In milliseconds. */
  age(): number {
    return performance.now() - this.#made;
  }

  /** Whoever gives up has the connection left, which may be dead. */
  async send(command: Uint8Array, signal: AbortSignal): Promise<Uint8Array> {
    const late = () => new StoreError({ kind: "unknown" }, `no answer from ${this.host} in time`);
    if (this.#socket.destroyed) throw new StoreError({ kind: "notSent" }, `the connection to ${this.host} was closed`);
    this.#patient++;
    try {
      return await unlessAborted(signal, late, this.#say(command));
    } catch (error) {
      this.#left = true;
      throw error;
    } finally {
      this.#patient--;
      if (this.#left) this.leave();
    }
  }

  /** Whoever waits for an answer still gets it; the last one cuts the connection. */
  leave(): void {
    this.#left = true;
    this.over();
    if (this.#patient === 0) this.#socket.destroy();
  }

  #say(command: Uint8Array | string): Promise<Uint8Array> {
    this.#socket.ref();
    this.#socket.write(command);
    return this.#answer();
  }

  #answer(): Promise<Uint8Array> {
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  #take(more: Uint8Array): void {
    this.#received = concat(this.#received, more);
    for (;;) {
      const length = answerLength(this.#received.subarray(0, GLANCE));
      const endless = length === 0 && this.#received.length >= GLANCE;
      if (endless || length < 0 || length > LONGEST) return void this.#socket.destroy();
      if (length === 0 || length > this.#received.length) break;
      this.#waiting.shift()?.resolve(this.#received.slice(0, length));
      this.#received = this.#received.subarray(length);
    }
    // An idle connection keeps no process alive.
    if (this.#waiting.length === 0) this.#socket.unref();
  }
}

/** Reads the PEM files. An error names the option and not the path, which may be a misplaced secret. */
function readFiles(files: TlsFiles): Record<string, Buffer> {
  const read = ([name, path]: [string, string]) => {
    try {
      return [name, builtin("node:fs").readFileSync(path)];
    } catch (error) {
      const { code } = error as { code?: string };
      throw new TypeError(`cannot read the file of the URL option \`${name === "ca" ? "cacert" : name}\`: ${code}`);
    }
  };
  return Object.fromEntries(Object.entries(files).map(read));
}

function answerLength(received: Uint8Array): number {
  return wasm().resp_length(received);
}

/** Before Redis 7 a script is told so in other words: `-@user_script: 5: -READONLY …`. */
function isReadOnly(answer: Uint8Array): boolean {
  return /^-(@user_script: \d+: -)?READONLY /.test(new TextDecoder().decode(answer.subarray(0, 64)));
}

function concat(first: Uint8Array, second: Uint8Array): Uint8Array<ArrayBuffer> {
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}

function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw new TypeError("in a user or a password of redis://, write % as %25");
  }
}

/** A module of Node, without an import that a bundler for browsers would stumble over. */
function builtin<Name extends "node:fs" | "node:net" | "node:tls">(name: Name) {
  const found = globalThis.process?.getBuiltinModule?.(name);
  if (!found) throw new TypeError("redis:// needs TCP, which there is in Node from 20.16 on: use https:// here");
  return found;
}
