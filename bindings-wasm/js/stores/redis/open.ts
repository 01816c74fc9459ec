// Chooses the transport for a URL or a client.
import { isInstance } from "../../base/realms.js";
import { storeWarner } from "../self-check.js";
import { normalise, unwrapped } from "../spelling.js";
import { parseRedisUrl } from "./address.js";
import { type Query, choose, inClientUrl } from "./choices.js";
import { ClientTransport } from "./client.js";
import { followingFailovers, staysOnOldPrimary } from "./ioredis-sentinel.js";
import { type Ioredis, ioredis } from "./ioredis.js";
import { type NodeRedis, nodeRedis } from "./node-redis.js";
import type { RedisClient, RedisOptions } from "./options.js";
import { restTransport } from "./rest.js";
import { RedisServer } from "./server.js";
import { SharedCheck } from "./shared-check.js";
import { TcpTransport } from "./tcp.js";

/** A transport listens to its client's events, so all stores on a client share one. */
const clients = new WeakMap<object, ClientTransport>();

const OPTIONS = ["prefix", "queue", "tokens", "allowEviction", "tls", "token", "headers", "fetch"];

/** Opens no connection. With `quorum`, the server is a node of a RedLock. */
export function openRedis(target: string | URL | RedisClient, options: RedisOptions, quorum: boolean): RedisServer {
  const warn = storeWarner(options, OPTIONS);

  if (typeof target !== "string" && !isInstance(target, URL)) {
    if (options.tls) throw new TypeError("the option `tls` applies to a URL: configure TLS on your client instead");
    const transport = overClient(target);
    const chooseWith = (query: Query) => choose(options, inClientUrl(query, options.prefix), transport.keyPrefix);
    const { query, pooledQuery } = transport;
    const chooseLater = pooledQuery && (async () => chooseWith(await pooledQuery()));
    return new RedisServer(transport, { choices: chooseWith(query), chooseLater, quorum, warn });
  }

  if (/^https?:/i.test(unwrapped(`${target}`))) {
    const { token, headers } = options;
    const authorised = token ? { ...options, headers: { Authorization: `Bearer ${token}`, ...headers } } : options;
    const transport = restTransport(unwrapped(`${target}`), authorised);
    const choices = choose(options, {});
    // A RedLock compares the IDs of its servers, which each check must read again.
    const sharedCheck = quorum ? undefined : new SharedCheck(authorised, [`${target}`, choices]);
    return new RedisServer(transport, { choices, quorum, warn, sharedCheck });
  }

  const address = parseRedisUrl(singleServer(normalise(`${target}`)), options.tls, warn);
  const choices = choose(options, address.keys);
  return new RedisServer(new TcpTransport(address), { choices, quorum, warn, hasRedisUrl: true });
}

function singleServer(url: string): string {
  if (/^rediss?\+sentinel:/.test(url)) {
    throw new TypeError(
      "for Sentinel, pass your own ioredis or node-redis client: redis(new Redis({ sentinels, name }))",
    );
  }
  if (/^rediss?:\/\/([^/?]*@)?[^/?@=]*,[^/?@=]*([/?]|$)/.test(url)) {
    throw new TypeError("the Redis URL names several hosts: name one node of a cluster, or use redlock([…])");
  }
  if (/^(rediss?|unix):/.test(url)) return url;
  throw new TypeError("the address of this store begins with https://, or in Node with redis:// or rediss://");
}

function overClient(client: unknown): ClientTransport {
  const given = Object(client) as Record<string, unknown>;
  let transport = clients.get(given);
  if (transport) return transport;
  if (typeof given["call"] === "function" && typeof given["status"] === "string") {
    const adapt = staysOnOldPrimary(client as Ioredis) ? followingFailovers : ioredis;
    transport = new ClientTransport(adapt(client as Ioredis));
  } else if (typeof given["sendCommand"] === "function" && typeof given["isOpen"] === "boolean") {
    transport = new ClientTransport(nodeRedis(client as NodeRedis));
  } else {
    const advice = "then" in given ? "await the client first" : "for a REST API such as Upstash's, pass URL and token";
    throw new TypeError(`redis() takes a URL, or a client of ioredis or node-redis; ${advice}`);
  }
  clients.set(given, transport);
  return transport;
}
