// Which stores the endpoint serves.
import { refuseOtherVersion } from "../../base/lifetime.js";
import type { Store } from "../../base/store.js";
import type { ObjectBackend } from "../../stores/durable-object/store.js";
import type { MemoryBackend } from "../../stores/memory.js";
import type { Database } from "../../stores/postgres/database.js";
import type { RedisServer } from "../../stores/redis/server.js";
import type { Backend } from "../backend.js";
import { inObject } from "./durable-object.js";
import { inMemory } from "./memory.js";
import { onPostgres } from "./postgres.js";
import { onRedis } from "./redis.js";

const SUPPORTED = "redis(), postgres(), durableObject() or memory()";

/** Throws if the endpoint cannot serve `store`. */
export function selectBackend(store: Store): Backend {
  if (typeof store?.ask !== "function") throw new TypeError(`lockEndpoint() takes a store from ${SUPPORTED}`);
  refuseOtherVersion(store);

  const { redis, postgres, check, durableObject, memory } = store.backend ?? {};
  if (redis && store.waiting === "queue") throw unsupported("Redis with queue=fair", "a store without that option");
  if (redis) return onRedis(redis as RedisServer);
  if (postgres) return onPostgres(postgres as Database, check!);
  if (durableObject) return inObject(durableObject as ObjectBackend);
  if (memory) return inMemory(memory as MemoryBackend);
  throw unsupported(store.madeBy ? `${store.madeBy}()` : "a custom store", SUPPORTED);
}

function unsupported(store: string, instead: string): DOMException {
  return new DOMException(`lockEndpoint() does not support ${store}: use ${instead}`, "NotSupportedError");
}
