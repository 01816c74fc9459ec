// A fair lock. A release hands the lock to the first waiter, and notifies it by its nonce.
import { entropy } from "../../runtime/entropy.js";
import { StoreError } from "../../base/errors.js";
import type { Call, Store } from "../../base/store.js";
import type { Nonce } from "../../base/vocabulary.js";
import { nonceText } from "./last-commands.js";
import { type RedisServer, optionsFor } from "./server.js";

export function fairQueue(server: RedisServer): Store["ask"] {
  const { waiters, keyspace } = server;
  /** How to stop listening for each nonce in a queue. */
  const queued = new Map<Nonce, () => void>();
  const forget = (nonce: Nonce) => {
    queued.get(nonce)?.();
    queued.delete(nonce);
  };

  return async (call: Call) => {
    const { lock: name, request } = call;
    const { kind, nonce } = request;
    // Workers may not draw random numbers while they start.
    keyspace.client ||= entropy() >> 64n;
    const isNew = kind === "enqueue" && waiters && !queued.has(nonce);
    // The notification can overtake the reply.
    if (isNew) queued.set(nonce, waiters.add(nonceText(request), call.hint));
    let waits = kind !== "release";
    try {
      const reply = await server.run("redis_lock", { name, request }, call, optionsFor(request));
      waits &&= reply.kind !== "granted" && reply.kind !== "gone";
      if (waits) waiters?.listen();
      return reply;
    } catch (error) {
      // The machine uses a nonce again only if its request may have been executed.
      if (isNew && error instanceof StoreError && error.failure.kind !== "unknown") waits = false;
      throw error;
    } finally {
      if (!waits || (isNew && call.finished?.aborted)) forget(nonce);
      else if (isNew) call.finished?.addEventListener("abort", () => forget(nonce));
    }
  };
}
