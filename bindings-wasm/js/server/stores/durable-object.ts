import type { ObjectBackend } from "../../stores/durable-object/store.js";
import type { Backend, Grant, Held } from "../backend.js";
import { mapBounded } from "../bounded.js";
import { mark } from "../record.js";

export function inObject({ send }: ObjectBackend): Backend {
  async function holds({ name, nonce, token }: Grant, signal: AbortSignal): Promise<boolean> {
    const reply = await send(name, { kind: "inspectOwn", nonce: nonce.toString(16) }, signal);
    return reply.kind === "busy" && reply.token === `${token}`;
  }

  async function read(name: string, signal: AbortSignal): Promise<Held | undefined> {
    const reply = await send(name, { kind: "read" }, signal);
    if (reply.kind !== "held") return reply.kind === "gone" ? undefined : {};
    const grant = { name, nonce: BigInt(`0x${reply.nonce}`), token: BigInt(reply.token) };
    return { grant, remaining: reply.remaining * 1_000, record: reply.holder, published: reply.leader };
  }

  return {
    holds,
    read: (names, signal) => mapBounded(names, (name) => read(name, signal)),
    // A waiting page must be refused by the object itself, which then keeps a turn for it.
    async readOwn(name, nonce, signal) {
      const reply = await send(name, { kind: "inspectOwn", nonce: nonce.toString(16) }, signal);
      return reply.kind === "busy" ? { grant: { name, nonce, token: BigInt(reply.token) } } : undefined;
    },
    record: ({ name, nonce, token }, holder, signal) =>
      send(name, { kind: "record", nonce: nonce.toString(16), token: `${token}`, holder }, signal),
    async publish(grant, published, signal) {
      // The object publishes by the nonce alone.
      if (!(await holds(grant, signal))) return false;
      const reply = await send(grant.name, { kind: "proclaim", nonce: grant.nonce.toString(16), ...published }, signal);
      return reply.kind === "proclaimed";
    },
    async takeOver(from, nonce, ttl, signal) {
      const seen = { from: from.nonce.toString(16), token: `${from.token}`, mark: mark(from.nonce) };
      const reply = await send(from.name, { kind: "takeOver", nonce: nonce.toString(16), ttl, ...seen }, signal);
      return reply.kind === "granted" ? BigInt(reply.token) : undefined;
    },
  };
}
