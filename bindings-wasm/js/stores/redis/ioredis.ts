// ioredis 5 and later, and forks such as iovalkey: `Redis`, also with Sentinel, and `Cluster`.
import { type Server, addressOf } from "../server-address.js";
import { KEEPALIVE } from "../timeouts.js";
import type { Listener } from "../waiters.js";
import { type Query, queryOf } from "./choices.js";
import type { ClientAdapter, Emitter, Send } from "./client.js";
import type { Subscriber } from "./transport.js";

export interface Ioredis extends Emitter {
  status: string;
  options: Server & {
    keyPrefix?: unknown;
    username?: unknown;
    password?: unknown;
    db?: unknown;
    socketTimeout?: unknown;
    redisOptions?: { password?: unknown; socketTimeout?: unknown };
    sentinels?: unknown;
    failoverDetector?: unknown;
  };
  condition?: { select?: unknown };
  stream?: { unref?(): void };
  connector: Connector;
  reconnectTimeout?: { unref?(): void } | null;
  /** Only a cluster has them. Each is an object or a URL. */
  startupNodes?: unknown[];
  call(name: string, args: unknown[]): Promise<unknown>;
  connect(): Promise<unknown>;
  disconnect(): void;
  duplicate(options: object): Ioredis;
  subscribe(channel: string): Promise<unknown>;
  unsubscribe(channel: string): Promise<unknown>;
  /** Only a cluster has it. */
  nodes?(role: "all" | "master"): Ioredis[];
}

/** The part of a client that opens its sockets. */
interface Connector {
  connect(...args: unknown[]): Promise<{ unref?(): void }>;
  /** Only with Sentinel. */
  connectToSentinel?(endpoint: unknown, options?: object): Ioredis;
}

export function ioredis(client: Ioredis): ClientAdapter {
  const { options } = client;
  const keyPrefix = String(options.keyPrefix ?? "");
  const { socketTimeout } = (client.nodes && options.redisOptions) || options;
  const setting = client.nodes ? "`redisOptions: { socketTimeout: 5000 }`" : "`socketTimeout: 5000`";
  return {
    client,
    keyPrefix,
    password: options.password ?? options.redisOptions?.password,
    query: [...textOptions(options), ...queryOf(...(client.startupNodes ?? []))],
    hasFixedServer: !options.sentinels && !client.nodes,
    missingOptions: socketTimeout ? undefined : setting,
    location: () => ({
      database: client.condition?.select,
      address: options.sentinels ? undefined : addressOf(options),
    }),
    connect() {
      if (client.status === "wait") client.connect().catch(() => {});
    },
    state: () => (client.status === "ready" ? "ready" : client.status === "end" ? "closed" : "connecting"),
    send: sender(client, keyPrefix),
    nodes: client.nodes && (() => client.nodes!("all").map((node) => sender(node, ""))),
    listen: (listener) => listen(client, listener),
  };
}

/** ioredis merges the query of its URL into its options. */
function textOptions(options: object): Query {
  return Object.entries(options).filter(([, value]) => typeof value === "string");
}

function sender(client: Ioredis, keyPrefix: string): Send {
  return (command) => {
    // Some versions find a command's keys only by its name in lower case.
    const name = (command[0] as string).toLowerCase();
    const args = command.slice(1);
    if (keyPrefix && name.startsWith("eval")) {
      // The client adds its prefix again.
      for (let at = 2; at < 2 + Number(args[1]); at++) args[at] = (args[at] as string).slice(keyPrefix.length);
    }
    return client.call(name, args);
  };
}

async function listen(client: Ioredis, { message, ended, signal }: Listener): Promise<Subscriber> {
  // In a cluster, every node receives every message.
  const primaries = client.nodes?.("master") ?? [client];
  const subscriber = primaries[Math.floor(Math.random() * primaries.length)]!.duplicate({
    lazyConnect: true,
    keepAlive: KEEPALIVE,
    enableReadyCheck: false,
    // Reconnecting would keep the process alive. A new subscriber replaces a lost one.
    retryStrategy: null,
    sentinelRetryStrategy: null,
    failoverDetector: false,
  });
  subscriber.on("error", () => {});
  subscriber.on("end", ended);
  subscriber.on("connect", () => subscriber.stream?.unref?.());
  subscriber.on("message", (_channel: string, payload: string) => message(payload));
  signal.addEventListener("abort", () => subscriber.status !== "end" && subscriber.disconnect());
  await subscriber.connect();
  return (verb, channel) => subscriber[verb](channel);
}
