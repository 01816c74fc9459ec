// The client's side of an object's queue: translates the requests of a machine that waits with `Waiting::Queue`.
import { whenAborted } from "../../base/abort.js";
import { clock } from "../../runtime/clock.js";
import type { Call, QueueCall, Store } from "../../base/store.js";
import type { Micros, Nonce, Reply } from "../../base/vocabulary.js";
import type { ObjectReply, ObjectRequest } from "./protocol.js";
import { toNonce, toReply, toTtl } from "./translate.js";

/** How much of a claim's time limit it stays open for, after the round trip is taken off. The rest is for delays. */
const OPEN_SHARE = 2 / 3;

/** What a wait needs of its store. */
export interface QueueBackend {
  send(lock: string, request: ObjectRequest, signal: AbortSignal): Promise<ObjectReply>;
  watch(call: Pick<Call, "lock" | "signal" | "hint">): Promise<void>;
  /** Executes the requests that do not concern the queue. */
  ask: Store["ask"];
}

/** Returns the `ask` for waiters that have an entry in the object's queue. */
export function inQueue(backend: QueueBackend): (call: QueueCall) => Promise<Reply> {
  /** All calls of one machine have the same `hint`. */
  const waits = new WeakMap<Call["hint"], QueuedWait>();

  return (call) => {
    const wait = waits.get(call.hint) ?? new QueuedWait(backend);
    waits.set(call.hint, wait);
    return wait.ask(call);
  };
}

class QueuedWait {
  readonly #backend: QueueBackend;
  /** The nonces that were granted the lock. Their renewals must extend a lease, and never just an entry. */
  readonly #granted = new Set<Nonce>();
  #roundTrip: Micros = 0;
  /** Set while it waits without an entry, because the queue is full. */
  #watch: AbortController | undefined;

  constructor(backend: QueueBackend) {
    this.#backend = backend;
  }

  async ask(call: QueueCall): Promise<Reply> {
    const reply = await this.#execute(call);
    if (reply.kind === "granted") this.#granted.add(reply.nonce);

    if (reply.kind === "busy") this.#startWatch(call);
    else if (reply.kind === "granted" || reply.kind === "enqueued") this.#endWatch();
    return reply;
  }

  #execute(call: QueueCall): Promise<Reply> {
    const { request } = call;
    if (request.kind === "enqueue") return this.#enqueue(call, request.term);
    if (request.kind === "claim") return this.#claim(call, request.term);

    const isEntryRenewal = request.kind === "renew" && !this.#granted.has(request.nonce);
    return isEntryRenewal ? this.#renewEntry(call, request.term) : this.#backend.ask(call);
  }

  async #enqueue(call: QueueCall, term: Micros): Promise<Reply> {
    const { nonce } = call.request;
    const reply = await this.#timed(call, { kind: "acquire", nonce: toNonce(nonce), ttl: toTtl(term), enqueue: true });
    return reply.kind === "queued" ? { kind: "enqueued", nonce, term } : toReply(reply, nonce, term);
  }

  async #claim({ lock, request: { nonce }, signal, respondBy }: QueueCall, term: Micros): Promise<Reply> {
    const spare = Math.max(respondBy - clock.now() - this.#roundTrip, 0);
    const open = Math.floor((spare * OPEN_SHARE) / 1_000);

    const reply = await this.#backend.send(
      lock,
      { kind: "claim", nonce: toNonce(nonce), ttl: toTtl(term), open },
      signal,
    );
    // The next claim takes the lock if its turn has come, and otherwise stays open again.
    return reply.kind === "queued" ? { kind: "notYet", retryAfter: 0 } : toReply(reply, nonce, term);
  }

  async #renewEntry(call: QueueCall, term: Micros): Promise<Reply> {
    const { nonce } = call.request;
    const reply = await this.#timed(call, { kind: "renew", nonce: toNonce(nonce), ttl: toTtl(term) });
    return reply.kind === "queued" ? { kind: "renewed", term } : toReply(reply, nonce, term);
  }

  /** Sends a request that is answered at once, and notes its round trip. */
  async #timed({ lock, signal }: QueueCall, request: ObjectRequest): Promise<ObjectReply> {
    const sent = clock.now();
    const reply = await this.#backend.send(lock, request, signal);
    this.#roundTrip = clock.now() - sent;
    return reply;
  }

  /** A machine that expects a queue asks for no watch after `busy`, and would only poll. */
  #startWatch({ lock, hint, finished }: QueueCall): void {
    if (this.#watch) return;

    const watch = new AbortController();
    this.#watch = watch;
    whenAborted(finished, () => watch.abort());

    // A release before the watch began has woken nobody. After a failure, the next refusal tries again.
    const failed = () => {
      if (this.#watch === watch) this.#endWatch();
    };
    this.#backend.watch({ lock, hint, signal: watch.signal }).then(hint, failed);
  }

  #endWatch(): void {
    this.#watch?.abort();
    this.#watch = undefined;
  }
}
