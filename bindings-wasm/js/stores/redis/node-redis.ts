// node-redis 4.6 and later: a client, a pool, a cluster or a Sentinel client.
import { type Server, addressOf } from "../server-address.js";
import type { Listener } from "../waiters.js";
import { queryOf } from "./choices.js";
import type { ClientAdapter, Emitter, Send } from "./client.js";
import type { Subscriber } from "./transport.js";

export interface NodeRedis extends Emitter {
  isOpen: boolean;
  isReady?: boolean;
  options?: {
    url?: unknown;
    password?: unknown;
    database?: unknown;
    socket?: Server & { socketTimeout?: unknown };
    legacyMode?: boolean;
  };
  /** In version 4's `legacyMode`, the methods that return promises. */
  v4?: Pick<NodeRedis, "sendCommand">;
  _keyPrefix?: unknown;
  sendCommand(...args: unknown[]): Promise<unknown>;
  connect(): Promise<unknown>;
  duplicate(options: object): NodeRedis;
  unref(): void;
  destroy?(): void;
  disconnect(): Promise<unknown>;
  subscribe(channel: string, listener: (payload: string) => void): Promise<unknown>;
  unsubscribe(channel: string, listener: (payload: string) => void): Promise<unknown>;
  /** Of a cluster. */
  _options?: { rootNodes?: { url?: unknown }[]; defaults?: { url?: unknown } };
  masters?: object[];
  replicas?: object[];
  nodeClient?(node: object): NodeRedis | Promise<NodeRedis>;
  /** Of a Sentinel client. */
  getMasterNode?(): unknown;
  /** Of a pool. */
  execute?<T>(task: (client: NodeRedis) => T): Promise<T>;
}

/** Its `socketTimeout` also ends an idle connection, and by default it does not reconnect after one. */
const TIMEOUT_OPTIONS =
  "`pingInterval: 1000, socket: { socketTimeout: 3000, reconnectStrategy: 500 }` (node-redis 5 or later)";

export function nodeRedis(client: NodeRedis): ClientAdapter {
  // `sendCommand` does not apply the client's key prefix.
  let send: Send = (command) => client.sendCommand(command);
  if (client.options?.legacyMode && "v4" in client) send = (command) => client.v4!.sendCommand(command);
  if (client.nodeClient) send = (command) => client.sendCommand(command[3], false, command);
  if (client.getMasterNode) send = (command) => client.sendCommand(false, command);
  const toNode = (node: object): Send => {
    return async (command) => (await client.nodeClient!(node)).sendCommand(command);
  };
  const { rootNodes = [], defaults } = client._options ?? {};
  const ownQuery = ({ options }: NodeRedis) => queryOf(options?.url);
  // Only the clients of a pool have its URL.
  const pooledQuery = client.execute && (() => client.execute!(ownQuery));
  return {
    client,
    query: [...ownQuery(client), ...queryOf(defaults?.url, ...rootNodes.map(({ url }) => url))],
    pooledQuery,
    hasFixedServer: !client.nodeClient && !client.getMasterNode,
    keyPrefix: String(client._keyPrefix ?? ""),
    password: client.options?.password,
    missingOptions: client.options?.socket?.socketTimeout ? undefined : TIMEOUT_OPTIONS,
    location: () => ({ database: client.options?.database, address: addressOf(client.options?.socket) }),
    state: () => (client.isOpen ? (client.isReady === false ? "connecting" : "ready") : "closed"),
    send,
    nodes: client.nodeClient && (() => [...client.masters!, ...client.replicas!].map(toNode)),
    listen: client.getMasterNode ? throughSentinel(client) : (listener) => listen(client, listener),
  };
}

/** A Sentinel client has a connection for subscriptions, which all its stores share, and which closes with it. */
function throughSentinel(client: NodeRedis): ClientAdapter["listen"] {
  const inTurn = takingTurns();
  /** Tenure cannot close that connection, so it adds no subscription once the server has refused to end one. */
  let refusal: Error | undefined;

  return async ({ message, signal }) => {
    const channels = new Set<string>();
    const subscribe = async (channel: string) => {
      if (refusal) throw refusal;
      channels.add(channel);
      try {
        await inTurn(channel, () => client.subscribe(channel, message));
      } catch (error) {
        channels.delete(channel);
        throw error;
      }
    };
    const unsubscribe = async (channel: string) => {
      channels.delete(channel);
      try {
        // After the client has closed, unsubscribing would open that connection again.
        await inTurn(channel, () => client.isOpen && client.unsubscribe(channel, message));
      } catch (error) {
        if (/^(NOPERM|ERR unknown)/.test((error as Error).message)) refusal = error as Error;
        throw error;
      }
    };

    signal.addEventListener("abort", () => {
      for (const channel of channels) unsubscribe(channel).catch(() => {});
    });
    return (verb, channel) => (verb === "subscribe" ? subscribe(channel) : unsubscribe(channel));
  };
}

async function listen(client: NodeRedis, { message, ended, signal }: Listener): Promise<Subscriber> {
  const duplicate = (source: NodeRedis) =>
    // Reconnecting would keep the process alive. A new subscriber replaces a lost one.
    source.duplicate({
      pingInterval: 0,
      legacyMode: false,
      socket: { ...source.options?.socket, reconnectStrategy: false, socketTimeout: undefined },
    });
  // In a cluster, every node receives every message.
  const primary = client.masters?.[Math.floor(Math.random() * client.masters.length)];
  const subscriber = client.execute
    ? await client.execute(duplicate)
    : duplicate(primary ? await client.nodeClient!(primary) : client);
  signal.throwIfAborted();
  subscriber.on("error", ended);
  subscriber.unref();
  // The client throws if it is already closed.
  const close = async () => (subscriber.destroy ? subscriber.destroy() : subscriber.disconnect());
  signal.addEventListener("abort", () => close().catch(() => {}));
  await subscriber.connect();

  const inTurn = takingTurns();
  return (verb, channel) => inTurn(channel, () => subscriber[verb](channel, message));
}

/**
 * Returns a function that runs one channel's commands one after another. The client counts a listener only once its
 * `SUBSCRIBE` is answered, so an `UNSUBSCRIBE` before that would end the subscription of another listener too.
 */
function takingTurns(): (channel: string, send: () => unknown) => Promise<unknown> {
  const latest = new Map<string, Promise<unknown>>();
  return (channel, send) => {
    const sent = Promise.resolve(latest.get(channel)).then(send, send);
    latest.set(channel, sent);
    return sent.finally(() => {
      if (latest.get(channel) === sent) latest.delete(channel);
    });
  };
}
