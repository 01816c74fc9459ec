// Reservations beside the memory store, with the rules of adapters/dialects/src/redis/reservation.lua.
import { now } from "./time.mjs";

export const RESERVATION_TTL = 2_000;

export class ReservationServer {
  /** When a free lock was refused because it was reserved, and to which link. */
  refusals = [];
  /** The locks that a client of another library holds. It ignores reservations, and its release wakes nobody. */
  foreign = new Set();
  #server;
  #reservations = new Map();
  #watches = new Set();

  constructor(server) {
    this.#server = server;
  }

  async ask(call, waiter) {
    const { kind } = call.request;
    if (kind === "watch") {
      this.#watches.add(call);
      call.whenAborted(() => this.#watches.delete(call));
    }
    if (!waiter) return this.#ask(call);
    return kind === "unwatch" ? this.#cancel(call, waiter) : this.#acquire(call, waiter);
  }

  async isTaken(lock) {
    return (await this.#server.isTaken(lock)) || this.foreign.has(lock);
  }

  #ask(call) {
    const isRefused = call.request.kind === "acquire" && this.foreign.has(call.lock);
    return isRefused ? { kind: "busy" } : this.#server.ask(call);
  }

  async #acquire(call, { id, ageMs, reserves }) {
    const since = now() - ageMs;
    const current = this.#reservations.get(call.lock);
    const isBehind = current?.expiresAt > now() && current.id !== id && current.since <= since;
    if (isBehind && !(await this.isTaken(call.lock))) {
      this.refusals.push({ at: now(), link: call.link });
      return { kind: "busy" };
    }

    const reply = await this.#ask(call);
    if (reply.kind === "granted") {
      if (current?.id === id) this.#reservations.delete(call.lock);
    } else if (reserves && !isBehind) {
      this.#reservations.set(call.lock, { id, since, expiresAt: now() + RESERVATION_TTL });
      if (this.foreign.has(call.lock)) return { ...reply, isForeign: true };
    }
    return reply;
  }

  #cancel({ lock }, { id }) {
    if (this.#reservations.get(lock)?.id !== id) return { kind: "gone" };

    this.#reservations.delete(lock);
    for (const watch of this.#watches) {
      if (watch.lock === lock) watch.hint();
    }
    return { kind: "released" };
  }
}
