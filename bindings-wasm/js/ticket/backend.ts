// What tickets need from each kind of store.
import { refuseOtherVersion } from "../base/lifetime.js";
import { entropy } from "../runtime/entropy.js";
import type { Detached, TicketScope } from "../generated/types.js";
import type { Store } from "../base/store.js";
import { run as converse } from "../stores/converse.js";
import type { MemoryBackend } from "../stores/memory.js";
import type { Database } from "../stores/postgres/database.js";
import type { RedisServer } from "../stores/redis/server.js";
import type { Micros } from "../base/vocabulary.js";

export interface Backend {
  scope(signal: AbortSignal): Promise<TicketScope>;
  /** Returns the remaining TTL, unless the grant has ended. Without a `ttl`, it only prepares a release. */
  extend(name: string, grant: Detached, ttl: Micros | undefined, signal: AbortSignal): Promise<Micros | undefined>;
}

const postgresScopes = new WeakMap<Database, TicketScope>();

export function backendOf(store: Store): Backend {
  if (typeof store?.ask !== "function") throw new TypeError("expected a store, such as redis(url), or a LockManager");
  refuseOtherVersion(store);

  const { redis, postgres, memory } = store.backend ?? {};
  if (redis) return onRedis(redis as RedisServer);
  if (postgres) return onPostgres(postgres as Database);
  if (memory) return inMemory(memory as MemoryBackend);
  const advice = "use redis() (not RedLock), postgres() or memory()";
  throw new DOMException(`this store does not support tickets: ${advice}`, "NotSupportedError");
}

function onRedis(server: RedisServer): Backend {
  return {
    async scope() {
      const { database = "", address = "" } = server.location;
      return { kind: "redis", database: `${database}`, namespace: server.keyspace.prefix, address };
    },
    extend: (name, grant, ttl, signal) =>
      server.run("redis_ticket", { name, grant, ttl }, { signal }, { checked: true, converse }),
  };
}

function onPostgres(database: Database): Backend {
  const sender = (signal: AbortSignal) => (text: string, values: unknown[]) =>
    database.autocommit(text, values, { signal }, true);
  return {
    async scope(signal) {
      const scope =
        postgresScopes.get(database) ??
        (await database.run("postgres_ticket_scope", database.address ?? "", sender(signal), converse));
      // Without a schema, the tables have yet to be created.
      if (scope.namespace) postgresScopes.set(database, scope);
      return scope;
    },
    extend: (name, grant, ttl, signal) =>
      database.run("postgres_ticket", { name, grant, ttl }, sender(signal), converse),
  };
}

function inMemory(memory: MemoryBackend): Backend {
  return {
    scope: async () => ({
      kind: "memory",
      database: (memory.id ??= entropy().toString(16)),
      namespace: "",
      address: "",
    }),
    extend: async (name, { nonce, token }, ttl) => memory.lock(name).extend(nonce, token, ttl ?? 0),
  };
}
