// A store in this process, for tests. It sets no timer, and expires leases by the drivers' clock.
import { answeredAtOnce } from "../base/answered.js";
import { clock } from "../runtime/clock.js";
import { Fence, StaleTokenError } from "../wasm/fence.js";
import { type Closable, closable } from "../base/lifetime.js";
import { type Call, type Leading, type Store, onAbort } from "../base/store.js";
import type { Instant, Micros, Nonce, Reply, Token } from "../base/vocabulary.js";
import { permanent } from "./failures.js";

interface Grant {
  readonly token: Token;
  readonly shared: boolean;
  /** The request that acquired it, through which a test can tell the holder of a loss. */
  readonly call: Call;
  expires: Instant;
  published?: { leader: Leading; value: string };
  /** The holder record of a lock endpoint. */
  record?: string;
}

/** @internal */
export interface MemoryBackend {
  /** Identifies the store in its tickets. The first of them sets it. */
  id?: string;
  lock: (name: string) => MemoryLock;
}

/**
 * Returns a new, empty store in memory, for tests. Managers and elections exclude each other only if they are given the
 * same one. It has readers, periods and elections, and follows fake timers.
 *
 * Requests, releases and wake-ups work while fake timers stand still. Skipping time without running the timers expires
 * leases. It does not affect leases acquired after real timers are restored. Real time counts too, unless the package
 * was loaded under fake timers.
 */
export function memory(): Store & Closable {
  const locks = new Map<string, MemoryLock>();
  const fences = new Map<string, Fence>();
  const lock = (name: string) => locks.get(name) ?? locks.set(name, new MemoryLock()).get(name)!;
  const mode = (shared: boolean): Store => ({
    waiting: "pollAndWatch",
    quantum: 1,
    ask: (call) => answeredAtOnce(lock(call.lock).execute(call, shared)),
  });

  return closable<Store>({
    ...mode(false),
    backend: { memory: { lock } satisfies MemoryBackend },
    isTaken: (name) => answeredAtOnce(lock(name).first() !== undefined),
    sharing: {
      readers: mode(true),
      turnstile: { hasReaders: async (name) => lock(name).first()?.shared ?? false, readersHaveNoHolder: true },
    },
    async raiseFence(resource, token) {
      const fence = fences.get(resource) ?? new Fence();
      fences.set(resource, fence);
      try {
        return void fence.install(token);
      } catch (error) {
        if (error instanceof StaleTokenError) return error.highest;
        throw error;
      }
    },
    leaders: {
      proclaim(name, leader, value) {
        const grant = lock(name).grants().get(leader.nonce);
        if (!grant || leader.edition < (grant.published?.leader.edition ?? 0)) {
          return Promise.reject(permanent("other", "another client leads, or a later value is published"));
        }
        grant.published = { leader, value };
        return answeredAtOnce(undefined);
      },
      look(name) {
        const grant = lock(name).first();
        return answeredAtOnce(grant?.published && { ...grant.published, remaining: remaining(grant) });
      },
    },
  });
}

/** One name, which one writer or several readers hold. */
class MemoryLock {
  readonly #grants = new Map<Nonce, Grant>();
  readonly #watchers = new Set<Call>();
  #token = 0n;

  /** Returns the grants that have not expired. */
  grants(): Map<Nonce, Grant> {
    for (const [nonce, grant] of this.#grants) if (remaining(grant) === 0) this.#grants.delete(nonce);
    return this.#grants;
  }

  first(): Grant | undefined {
    return this.grants().values().next().value;
  }

  /** Makes a grant last for at least `ttl`, and returns its remaining TTL unless it has ended. */
  extend(nonce: Nonce, token: Token, ttl: Micros): Micros | undefined {
    const grant = this.grants().get(nonce);
    if (grant?.token !== token) return undefined;
    grant.expires = Math.max(grant.expires, clock.now() + ttl);
    return remaining(grant);
  }

  /** Removes a grant, wakes the waiters, and returns whether there was one. */
  release(nonce: Nonce): boolean {
    if (!this.#grants.delete(nonce)) return false;

    // Fake timers may replace `queueMicrotask`, but not promises.
    for (const { hint } of this.#watchers) void Promise.resolve().then(hint);
    return true;
  }

  execute(call: Call, shared: boolean): Reply {
    const { request } = call;
    const { nonce } = request;
    const own = this.grants().get(nonce);
    switch (request.kind) {
      case "acquire": {
        const { term } = request;
        const other = own ? undefined : this.first();
        if (other && !(shared && other.shared)) {
          return { kind: "busy", retryAfter: remaining(other), holder: other.shared ? undefined : other.token };
        }
        const token = own?.token ?? ++this.#token;
        if (!own) this.#grants.set(nonce, { token, shared, call, expires: clock.now() + term });
        return { kind: "granted", nonce, token, promise: { kind: "term", term } };
      }
      case "renew":
        if (!own) return { kind: "gone" };
        own.expires = Math.max(own.expires, clock.now() + request.term);
        return { kind: "renewed", term: request.term };
      case "release":
        return { kind: this.release(nonce) ? "released" : "gone" };
      case "watch":
        this.#watchers.add(call);
        onAbort(call, () => this.#watchers.delete(call));
        return { kind: "watching" };
      default:
        throw permanent("other", "the memory store has no queue and no sessions");
    }
  }
}

function remaining({ expires }: Grant): number {
  return Math.max(expires - clock.now(), 0);
}
