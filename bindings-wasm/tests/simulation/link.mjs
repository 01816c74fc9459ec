// The network between one process and the store.
import { inner } from "../inner.mjs";
import { between, chance, now, sleep } from "./time.mjs";

const { StoreError } = await inner("entries/index");
const { setPace } = await inner("stores/fast-pollers");
const { openPermit } = await inner("stores/permit");
const { acquireInTurn } = await inner("stores/reservations");

export class Link {
  /** `refused`, `silent`, `spikes` or `justLate`, while the link has that fault. */
  fault;
  /** Delays the next reply, in ms. */
  stall = 0;
  /** Selects requests that never arrive. */
  loses;
  /** The acquires and releases that were sent. */
  requests = 0;

  /** `wakeUps` is `prompt`, `late`, `lost` or `none`. Some stores ignore a call's signal, and so deliver late replies. */
  constructor({ roundTrip, wakeUps, heedsSignal = true }) {
    Object.assign(this, { roundTrip, wakeUps, heedsSignal });
  }

  /** Returns `server` as a store at the other end of this link. */
  to(server) {
    const { readers, turnstile } = server.sharing;
    const waiting = this.wakeUps === "none" ? "poll" : "pollAndWatch";
    const mode = (store) => ({ waiting, ask: (call) => this.#ask(store, call) });
    const inspect = (read) => (name, call) => this.#send(call, () => read(name));
    return {
      waiting,
      ask: this.#exclusive(server.reservations),
      isTaken: inspect(server.isTaken),
      sharing: { readers: mode(readers), turnstile: { ...turnstile, hasReaders: inspect(turnstile.hasReaders) } },
    };
  }

  /** Returns the `permits` of `store`, which is `server` at the other end of this link. */
  permitsOf(store, server) {
    const add = (lock, hint) => {
      const watch = new AbortController();
      void server.ask({ lock, request: { kind: "watch" }, hint: () => this.#wake(hint), signal: watch.signal });
      return () => watch.abort();
    };
    const backend = {
      waiting: store.waiting,
      waiters: { add, listen() {} },
      payload: (lock) => lock,
      send: (call, permit) => this.#ask({ ask: (arrived) => server.permits.execute(arrived, permit) }, call),
    };
    return { beside: store.ask, open: (...permit) => openPermit(backend, ...permit) };
  }

  /** Returns the `ask` for exclusive locks. A release wakes every watch, so each waiter that has one may reserve. */
  #exclusive(server) {
    const watching = new WeakSet();
    const store = {
      waiters: this.wakeUps === "none" ? undefined : { allowReserving: (_, hint) => watching.has(hint) },
      payload: (lock) => lock,
      send: (call, request, waiter) => this.#ask({ ask: (arrived) => server.ask(arrived, waiter) }, call, request),
      async reserve(call, waiter, wait) {
        const { isForeign = false, ...reply } = await store.send(call, call.request, waiter);
        setPace(wait, isForeign);
        return reply;
      },
    };
    return (call) => {
      if (call.request.kind === "watch") watching.add(call.hint);
      return call.request.kind === "acquire" ? acquireInTurn(store, call) : store.send(call, call.request);
    };
  }

  #wake(hint) {
    if (this.fault || (this.wakeUps === "lost" && chance(0.7))) return;
    setTimeout(hint, this.roundTrip / 2 + (this.wakeUps === "late" ? between(0, 500) : 0));
  }

  #ask(store, call, request = call.request) {
    const { lock } = call;
    if (request.kind === "acquire" || request.kind === "release") this.requests++;
    const hint = () => this.#wake(call.hint);
    const whenAborted = (listener) => call.whenAborted(listener);
    return this.#send(call, () => store.ask({ lock, request, hint, whenAborted, link: this }));
  }

  #send(call, execute) {
    return new Promise((resolve, reject) => {
      if (this.heedsSignal) call.whenAborted?.(() => reject(call.reason));
      if (!call.whenAborted) call.signal.addEventListener("abort", () => reject(call.signal.reason));
      if (this.fault !== "silent" && !this.loses?.(call.request)) this.#travel(call, execute).then(resolve, reject);
    });
  }

  async #travel(call, execute) {
    const { fault, stall } = this;
    const oneWay = () => this.roundTrip / 2 + (fault === "spikes" && chance(0.2) ? between(0, 3_000) : 0);
    this.stall = 0;
    await sleep(oneWay());
    if (fault === "refused") throw new StoreError({ kind: "notSent" }, "the connection was refused");
    const reply = await execute();
    const isLate = fault === "justLate" && call.respondBy;
    await sleep(isLate ? call.respondBy / 1_000 - now() + between(-3, 3) : oneWay() + stall);
    return reply;
  }
}
