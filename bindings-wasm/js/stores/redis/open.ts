// Chooses the transport for a URL or a client.
import { wasm } from "../../wasm/module.js";
import { isInstance } from "../../base/realms.js";
import { storeWarner } from "../self-check.js";
import { normalise, unwrapped } from "../spelling.js";
import { parseRedisUrl } from "./address.js";
import { ClientTransport } from "./client.js";
import { type Ioredis, ioredis } from "./ioredis.js";
import { type NodeRedis, nodeRedis } from "./node-redis.js";
import type { KeyOptions, RedisClient, RedisOptions } from "./options.js";
import { restTransport } from "./rest.js";
import { RedisServer } from "./server.js";
import { SharedCheck } from "./shared-check.js";
import { TcpTransport } from "./tcp.js";
import type { Transport } from "./transport.js";

/** A transport listens to its client's events, so all stores on a client share one. */
const clients = new WeakMap<object, Transport>();

/** Opens no connection. With `quorum`, the server is a node of a RedLock. */
export function openRedis(target: string | URL | RedisClient, options: RedisOptions, quorum: boolean): RedisServer {
  const warn = storeWarner(options, ["prefix", "queue", "tokens", "tls", "token", "headers", "fetch"]);
  let transport: Transport;
  let sharedCheck: SharedCheck | undefined;
  let inUrl: KeyOptions = {};
  if (typeof target !== "string" && !isInstance(target, URL)) {
    if (options.tls) throw new TypeError("the option `tls` applies to a URL: configure TLS on your client instead");
    transport = overClient(target);
    if (transport.warning) warn(transport.warning);
  } else if (/^https?:/i.test(unwrapped(`${target}`))) {
    const { token, headers, prefix, queue, tokens } = options;
    const authorised = token ? { ...options, headers: { Authorization: `Bearer ${token}`, ...headers } } : options;
    transport = restTransport(unwrapped(`${target}`), authorised);
    // A RedLock compares the IDs of its servers, which each check must read again.
    if (!quorum) sharedCheck = new SharedCheck(authorised, [`${target}`, prefix, queue, tokens]);
  } else {
    const address = parseRedisUrl(singleServer(normalise(`${target}`)), options.tls, warn);
    transport = new TcpTransport(address);
    inUrl = address.keys;
  }

  const option = (name: keyof KeyOptions, allowed?: string[]) => {
    const value = options[name] ?? inUrl[name];
    if (value === undefined) return "";
    if (value !== (inUrl[name] ?? value)) throw new TypeError(`the option \`${name}\` contradicts the URL`);
    if (typeof value === "string" && (allowed?.includes(value) ?? !/\p{Cs}/u.test(value))) return value;
    throw new TypeError(`the option \`${name}\` must be ${allowed ? `"${allowed.join('" or "')}"` : "a string"}`);
  };
  const prefix = (transport.keyPrefix ?? "") + option("prefix");
  const fault = prefix && wasm().redis_prefix_fault(prefix);
  if (fault) throw new TypeError(fault);
  const clock = option("tokens", ["counter", "clock"]) === "clock";
  const client = option("queue", ["fair"]) ? 0n : undefined;
  return new RedisServer(transport, { prefix, clock, quorum, cluster: false, client }, warn, sharedCheck);
}

function singleServer(url: string): string {
  if (/^rediss?\+sentinel:/.test(url)) {
    throw new TypeError(
      "for Sentinel, pass your own ioredis or node-redis client: redis(new Redis({ sentinels, name, failoverDetector: true }))",
    );
  }
  if (/^rediss?:\/\/([^/?]*@)?[^/?@=]*,[^/?@=]*([/?]|$)/.test(url)) {
    throw new TypeError("the Redis URL names several hosts: name one node of a cluster, or use redlock([…])");
  }
  if (/^(rediss?|unix):/.test(url)) return url;
  throw new TypeError("the address of this store begins with https://, or in Node with redis:// or rediss://");
}

function overClient(client: unknown): Transport {
  const given = Object(client) as Record<string, unknown>;
  let transport = clients.get(given);
  if (transport) return transport;
  if (typeof given["call"] === "function" && typeof given["status"] === "string") {
    transport = new ClientTransport(ioredis(client as Ioredis));
  } else if (typeof given["sendCommand"] === "function" && typeof given["isOpen"] === "boolean") {
    transport = new ClientTransport(nodeRedis(client as NodeRedis));
  } else {
    const advice = "then" in given ? "await the client first" : "for a REST API such as Upstash's, pass URL and token";
    throw new TypeError(`redis() takes a URL, or a client of ioredis or node-redis; ${advice}`);
  }
  clients.set(given, transport);
  return transport;
}
