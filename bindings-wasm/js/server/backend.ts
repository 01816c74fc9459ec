// Which stores the endpoint serves, and how each checks a grant.
import type { Store } from "../store.js";
import { run as converse } from "../stores/converse.js";
import type { ObjectBackend } from "../stores/durable-object/store.js";
import type { MemoryBackend } from "../stores/memory.js";
import type { Database } from "../stores/postgres/database.js";
import type { RedisServer } from "../stores/redis/server.js";
import type { Nonce, Token } from "../vocabulary.js";

/** Returns whether the nonce holds the lock with this token now. It is one atomic step, and leaves the lease as it is. */
export type Holds = (grant: { name: string; nonce: Nonce; token: Token }, signal: AbortSignal) => Promise<boolean>;

const SUPPORTED = "redis(), postgres(), durableObject() or memory()";

/** Throws if the endpoint cannot serve `store`. */
export function grantCheck(store: Store): Holds {
  if (typeof store?.ask !== "function") throw new TypeError(`lockEndpoint() takes a store from ${SUPPORTED}`);
  const { redis, postgres, durableObject, memory } = store.backend ?? {};
  if (redis && store.waiting === "queue") throw unsupported("Redis with queue=fair", "a store without that option");
  if (redis) return onRedis(redis as RedisServer);
  if (postgres) return onPostgres(postgres as Database);
  if (durableObject) return inObject(durableObject as ObjectBackend);
  if (memory) return inMemory(memory as MemoryBackend);
  throw unsupported(store.madeBy ? `${store.madeBy}()` : "a custom store", SUPPORTED);
}

function unsupported(store: string, instead: string): DOMException {
  return new DOMException(`lockEndpoint() does not support ${store}: use ${instead}`, "NotSupportedError");
}

function onRedis(server: RedisServer): Holds {
  return (grant, signal) => server.run("redis_holds", grant, { signal }, { checked: true, converse });
}

function onPostgres(database: Database): Holds {
  return (grant, signal) =>
    database.run("postgres_holds", grant, (...query) => database.autocommit(...query, { signal }, false), converse);
}

function inObject({ send }: ObjectBackend): Holds {
  return async ({ name, nonce, token }, signal) => {
    const reply = await send(name, { kind: "inspectOwn", nonce: nonce.toString(16) }, signal);
    return reply.kind === "busy" && reply.token === `${token}`;
  };
}

function inMemory(memory: MemoryBackend): Holds {
  return async ({ name, nonce, token }) => memory.lock(name).holds(nonce, token);
}
