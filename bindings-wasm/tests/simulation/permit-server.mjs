// Permits in one request, with the rules of adapters/dialects/src/redis/permit.lua. No timer runs during a request, so
// it is atomic.

export class PermitServer {
  #server;
  /** The number of the slot that each nonce was granted. */
  #slots = new Map();

  constructor(server) {
    this.#server = server;
  }

  async execute(call, permit) {
    if (call.request.kind === "acquire") return this.#acquire(call, permit);

    const number = this.#slots.get(call.request.nonce);
    if (number !== undefined) await this.#askSlot(call, number);
    return { reply: await this.#server.sharing.readers.ask(call) };
  }

  async #acquire(call, permit) {
    const number = this.#heldSlot(call) ?? this.#freeSlot(call.lock, permit);
    if (number === undefined) return { reply: { kind: "busy" } };

    const reply = await this.#server.sharing.readers.ask(call);
    if (reply.kind !== "granted") return { reply };

    const { token } = await this.#askSlot(call, number);
    this.#slots.set(call.request.nonce, number);
    return { reply, slot: { number, token } };
  }

  #heldSlot({ lock, request }) {
    const number = this.#slots.get(request.nonce);
    return this.#holders(slotName(lock, number)).has(request.nonce) ? number : undefined;
  }

  #freeSlot(lock, { limit, first, holdsQueue }) {
    const isTaken = (name) => this.#holders(name).size > 0;
    if (isTaken(`${lock}~turnstile`)) return undefined;

    const numbers = Array.from({ length: limit }, (_, offset) => (first + offset) % limit);
    const free = numbers.filter((number) => !isTaken(slotName(lock, number)));
    const isLeftToQueue = free.length === 1 && !holdsQueue && isTaken(`${lock}~queue~${limit}`);
    return isLeftToQueue ? undefined : free[0];
  }

  #askSlot(call, number) {
    return this.#server.ask({ ...call, lock: slotName(call.lock, number) });
  }

  #holders(name) {
    return this.#server.backend.memory.lock(name).grants();
  }
}

export function slotName(lock, number) {
  return `${lock}~slot~${number}`;
}
