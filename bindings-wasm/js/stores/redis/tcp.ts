// The built-in Redis client: connects on demand, reconnects, and follows a cluster's redirections.
import { ChurningSet } from "../../base/churning.js";
import type { Renewer } from "../../base/store.js";
import { wasm } from "../../wasm/module.js";
import { timedOut } from "../failures.js";
import { unlessAborted } from "../self-check.js";
import type { Listener } from "../waiters.js";
import { type Endpoint, type RedisAddress, withHost } from "./address.js";
import { RedisSocket } from "./socket.js";
import type { Answer, Connection, Location, Subscriber, Timeout, Transport } from "./transport.js";

interface Node {
  endpoint: Endpoint;
  socket?: RedisSocket;
  /** A second connect, beside a `socket` that is slow to open or to answer the server check. */
  spare?: RedisSocket | undefined;
}

/** A connect that has taken this long may hang, so it gets a rival, and other nodes are asked first. In ms. */
const SLOW_CONNECT = 4_500;

export class TcpTransport implements Transport {
  readonly secrets: string[];
  readonly connectTimeout: number;
  readonly location: () => Location;
  readonly hasFixedServer = true;
  readonly renewers = new ChurningSet<Renewer>();
  /** The server in the address comes first, until it fails. Then the nodes of a cluster take turns. */
  readonly #nodes: Node[];
  readonly #owners = new Map<number, Node>();

  constructor({ endpoint, database, passwords }: RedisAddress) {
    this.#nodes = [{ endpoint }];
    this.secrets = passwords;
    this.connectTimeout = endpoint.connectTimeout;
    this.location = () => ({ database, address: endpoint.name });
  }

  connect(name: string, timeout: Timeout): Connection | Promise<Connection> {
    const node = (this.#owners.size > 0 && this.#owners.get(wasm().redis_slot(name))) || this.#nodes[0]!;
    if (!isUsable(node.socket)) {
      return unlessAborted(timeout.signal, () => timedOut(node.endpoint.name, false), this.#open(node));
    }
    if (node.socket.pendingQuery) this.#rivalIfSlow(node);
    else if (node.spare) this.#keep(node, node.socket);
    return node.socket;
  }

  moved(name: string, error: string): void {
    const [, host, port] = /^MOVED \d+ (\S*):(\d+)$/.exec(error) ?? [];
    if (!port) return;
    const endpoint = withHost(this.#nodes[0]!.endpoint, host === "?" ? "" : host!, Number(port));
    let node = this.#nodes.find((known) => known.endpoint.name === endpoint.name);
    if (!node) this.#nodes.push((node = { endpoint }));
    this.#owners.set(wasm().redis_slot(name), node);
  }

  /** In a cluster, every node receives every message. */
  async listen(listener: Listener): Promise<Subscriber<Answer>> {
    const socket = new RedisSocket(this.#nodes[0]!.endpoint, listener);
    listener.signal.addEventListener("abort", () => socket.destroy());
    await socket.opened;
    return (verb, channel) => socket.send([verb.toUpperCase(), channel]);
  }

  close(): void {
    for (const { socket, spare } of this.#nodes) for (const one of [socket, spare]) one?.destroy();
  }

  #open(node: Node): Promise<Connection> {
    if (!node.socket || node.socket.retired) {
      if (node.socket) this.#demote(node);
      node.socket = this.#start(node);
    }
    this.#rivalIfSlow(node);
    // The first connect decides, unless a rival has replaced it.
    return node.socket.opened.catch((error: unknown) => (node.socket!.isOpen ? node.socket! : Promise.reject(error)));
  }

  #rivalIfSlow(node: Node): void {
    if (node.spare?.retired) node.spare = undefined;
    if ((node.spare ?? node.socket!).age <= SLOW_CONNECT) return;
    this.#demote(node);
    node.spare?.destroy();
    node.spare = this.#start(node);
  }

  /** The first of a node's connects to open ends the other. If both are open, the first to answer the same query does. */
  #start(node: Node): RedisSocket {
    const socket = new RedisSocket(node.endpoint);
    socket.onEnd = () => [...this.renewers].forEach((holder) => holder.renewSoon());
    const opened = async () => {
      const query = node.socket?.pendingQuery;
      if (query) {
        await socket.send(query, { signal: AbortSignal.timeout(Math.max(this.connectTimeout - socket.age, 0)) });
      }
      const isStuck = query && query === node.socket?.pendingQuery;
      this.#keep(node, isUsable(node.socket) && !isStuck ? node.socket : socket);
    };
    // Overlapping connects would keep the process alive for as long as a release is retried.
    socket.opened.then(opened, () => node.socket === socket && node.spare?.destroy()).catch(() => socket.destroy());
    return socket;
  }

  #keep(node: Node, socket: RedisSocket): void {
    for (const other of [node.socket, node.spare]) {
      if (!other || other === socket) continue;
      other.isReplaced = true;
      other.destroy();
    }
    [node.socket, node.spare] = [socket, undefined];
  }

  /** A node that lost its connection may have been replaced, so others are asked about its slots. */
  #demote(node: Node): void {
    this.#nodes.push(...this.#nodes.splice(this.#nodes.indexOf(node), 1));
    for (const [slot, owner] of this.#owners) if (owner === node) this.#owners.delete(slot);
  }
}

function isUsable(socket: RedisSocket | undefined): socket is RedisSocket & { isOpen: true } {
  return socket !== undefined && socket.isOpen && !socket.retired;
}
