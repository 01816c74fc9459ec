import type { Store } from "../../store.js";
import { Courtesy } from "./courtesy.js";
import { openRedis } from "./open.js";
import type { RedisClient, RedisOptions } from "./options.js";
import { fairQueue } from "./queue.js";
import type { RedisServer } from "./server.js";

const servers = new WeakMap<object, RedisServer>();

/**
 * Returns a store on one Redis server or cluster. `target` is one of:
 *
 * - your ioredis or node-redis client, also for Sentinel or Cluster;
 * - `redis://user:password@host:6379/0` for the built-in client, `rediss://…` for TLS, or `unix:///path`;
 * - `https://…` with a `token`, for the REST API of a hosted service.
 *
 * The server's settings are checked before the first lock, and an unsafe server is refused.
 */
export function redis(target: string | URL | RedisClient, options: RedisOptions = {}): Store {
  const server = openRedis(target, options, false);
  const leaders = server.leaders();
  const store: Store =
    server.keyspace.client === undefined
      ? { waiting: server.waiters ? "pollAndWatch" : "poll", ask: race(server), leaders }
      : { waiting: "queue", ask: fairQueue(server), leaders };
  servers.set(store, server);
  return store;
}

/** Returns the server of a store from `redis()`, or opens a URL or a client. @internal */
export function serverOf(target: Store | RedisClient | string): RedisServer {
  return servers.get(target as Store) ?? openRedis(target as RedisClient, {}, false);
}

/** Without a queue, waiters race for a lock when it is released. */
function race(server: RedisServer): Store["ask"] {
  const { waiters } = server;
  const courtesy = new Courtesy();
  return (call) => {
    const { lock: name, request } = call;
    if (request.kind === "watch") {
      courtesy.waiting(name);
      waiters?.watch(server.lockKey(name), call.hint, call.signal);
      return Promise.resolve({ kind: "watching" });
    }
    if (request.kind === "release") courtesy.releasing(name);
    const checked = request.kind === "acquire";
    const send = () => server.run("redis_lock", { name, request }, call, { checked });
    if (!checked) return send();
    waiters?.listen();
    return courtesy.pause(name)?.then(send) ?? send();
  };
}
