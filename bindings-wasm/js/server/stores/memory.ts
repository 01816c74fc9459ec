import { clock } from "../../runtime/clock.js";
import type { MemoryBackend } from "../../stores/memory.js";
import type { Backend, Grant, Held } from "../backend.js";
import { mark } from "../record.js";

export function inMemory({ lock }: MemoryBackend): Backend {
  function find({ name, nonce, token }: Grant) {
    const found = lock(name).grants().get(nonce);
    return found?.token === token ? found : undefined;
  }

  function read(name: string): Held | undefined {
    const [first] = lock(name).grants();
    if (!first) return undefined;
    const [nonce, { token, expires, record, published }] = first;
    return {
      grant: { name, nonce, token },
      remaining: expires - clock.now(),
      record,
      published: published && { edition: published.leader.edition, value: published.value },
    };
  }

  return {
    holds: async (grant) => find(grant) !== undefined,
    read: async (names) => names.map(read),
    async record(grant, record) {
      const found = find(grant);
      if (found) found.record ??= record;
    },
    async publish(grant, { edition, value }) {
      const found = find(grant);
      if (!found || edition < (found.published?.leader.edition ?? 0)) return false;
      found.published = { leader: { nonce: grant.nonce, token: grant.token, edition }, value };
      return true;
    },
    async takeOver(from, nonce, ttl, signal) {
      const { name } = from;
      if (nonce !== from.nonce && find(from)?.record?.startsWith(mark(from.nonce))) {
        const request = { kind: "acquire", nonce, term: ttl * 1_000, block: false } as const;
        lock(name).grants().delete(from.nonce);
        const reply = lock(name).execute({ lock: name, request, signal, hint() {} }, false);
        if (reply.kind === "granted") return reply.token;
      }
      return find({ name, nonce, token: from.token + 1n })?.token;
    },
  };
}
