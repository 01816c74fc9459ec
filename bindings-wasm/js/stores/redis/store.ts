import { type Closable, closable, refuseOtherVersion } from "../../base/lifetime.js";
import { wasm } from "../../wasm/module.js";
import type { Permits, Sharing, Store } from "../../base/store.js";
import { setPace } from "../fast-pollers.js";
import { holdersIn } from "../holders.js";
import { type PermitBackend, openPermit } from "../permit.js";
import { type Reservable, acquireInTurn } from "../reservations.js";
import { Courtesy } from "./courtesy.js";
import { redisHolders } from "./holders.js";
import { openRedis } from "./open.js";
import type { RedisClient, RedisOptions } from "./options.js";
import { fairQueue } from "./queue.js";
import { type RedisServer, optionsFor } from "./server.js";
import type { Timeout } from "./transport.js";

/**
 * Returns a store on one Redis server or cluster. `target` is one of:
 *
 * - your ioredis or node-redis client, also for Sentinel or Cluster;
 * - `redis://user:password@host:6379/0` for the built-in client, `rediss://…` for TLS, or `unix:///path`;
 * - `https://…` with a `token`, for the REST API of a hosted service.
 *
 * The server's settings are checked before the first lock, and an unsafe server is refused. They are checked again
 * after each reconnection. A gateway that ignores those queries delays the first lock by a second or two. After a
 * restart that may have lost locks, acquires wait until the server has run for their TTL, but at most for 30 s.
 *
 * Each store with the built-in client has its own connection, so share the store. Neither that connection when idle nor
 * the one for wake-ups keeps the process alive. If the user may not subscribe, waiters poll, with a warning.
 */
export function redis(target: string | URL | RedisClient, options: RedisOptions = {}): Store & Closable {
  const server = openRedis(target, options, false);
  const isFair = server.keyspace.client !== undefined;
  const ask = isFair ? fairQueue(server) : race(server);
  const store: Store = {
    waiting: isFair ? "queue" : server.waiters ? "pollAndWatch" : "poll",
    ask,
    backend: { redis: server },
    renewers: server.renewers,
    nameFault: (name) => wasm().redis_name_fault(name),
    leaders: server.leaders(),
    holders: holdersIn(redisHolders(server), ask),
    isTaken: (name, timeout) => server.run("redis_taken", { name }, timeout, { checked: true }),
    // A fair queue keeps its order only if waiters join the queues of the slots.
    sharing: { ...sharing(server, isFair), hasReaderList: true, permits: isFair ? undefined : permits(server, ask) },
    raiseFence: (name, token, signal) => server.run("redis_fence", { name, token }, { signal }, { checked: true }),
  };
  return closable(store, () => server.close());
}

/** Returns the server of a store from `redis()`, or opens a URL or a client. @internal */
export function serverOf(target: Store | RedisClient | string): RedisServer {
  refuseOtherVersion(target);
  return ((target as Store)?.backend?.redis as RedisServer | undefined) ?? openRedis(target as RedisClient, {}, false);
}

/** Without a queue, waiters race for a lock when it is released, unless a long waiter has reserved it. */
function race(server: RedisServer): Store["ask"] {
  const { waiters } = server;
  const courtesy = new Courtesy();
  const locks: Reservable = {
    waiters,
    payload: (lock) => server.lockKey(lock),
    send: (call, request, seniority) =>
      server.run("redis_lock", { name: call.lock, request, seniority }, call, optionsFor(request)),
    async reserve(call, seniority, wait) {
      const question = { name: call.lock, request: call.request, seniority };
      const { reply, isForeign } = await server.run("redis_reserve", question, call, optionsFor(call.request));
      setPace(wait, isForeign);
      return reply;
    },
  };

  return (call) => {
    const { lock: name, request } = call;
    if (request.kind === "watch") {
      courtesy.waiting(name);
      waiters?.watch(server.lockKey(name), call.hint, call.signal);
      return Promise.resolve({ kind: "watching" });
    }
    if (request.kind === "release") courtesy.releasing(name);
    if (request.kind !== "acquire") return locks.send(call, request);

    waiters?.listen();
    const acquire = () => acquireInTurn(locks, call);
    return courtesy.pause(name)?.then(acquire) ?? acquire();
  };
}

/** In a cluster, the slots are on different nodes. */
function permits(server: RedisServer, beside: Store["ask"]): Permits {
  const backend: PermitBackend = {
    waiting: server.waiters ? "pollAndWatch" : "poll",
    waiters: server.waiters,
    renewers: server.renewers,
    payload: (lock) => server.lockKey(lock),
    send(call, permit) {
      const { lock: name, request } = call;
      return server.run("redis_permit", { name, request, permit }, call, optionsFor(request));
    },
  };
  return { beside, open: (...permit) => (server.keyspace.cluster ? undefined : openPermit(backend, ...permit)) };
}

/** Readers do not queue, but none joins while a fair queue has waiters. That queue's wake-ups are not for readers. */
function sharing(server: RedisServer, isFair: boolean): Sharing {
  const waiters = isFair ? undefined : server.waiters;
  const readers: Store = {
    waiting: waiters ? "pollAndWatch" : "poll",
    renewers: server.renewers,
    async ask(call) {
      const { lock: name, request } = call;
      if (request.kind === "watch") {
        waiters?.watch(server.lockKey(name), call.hint, call.signal, true);
        return { kind: "watching" };
      }
      if (request.kind === "acquire") waiters?.listen();
      return server.run("redis_reader", { name, request }, call, optionsFor(request));
    },
  };
  if (isFair) return { readers };
  const hasReaders = (name: string, timeout: Timeout) =>
    server.run("redis_shared", { name }, timeout, { checked: true });
  return { readers, turnstile: { hasReaders, readersHaveNoHolder: true } };
}
