// Processes that contend for one lock, and the record of what happened.
import assert from "node:assert/strict";

import { inner } from "../inner.mjs";
import { Link } from "./link.mjs";
import { PermitServer, slotName } from "./permit-server.mjs";
import { ReservationServer } from "./reservation-server.mjs";
import { between, now, sleep } from "./time.mjs";

const { LockManager, memory } = await inner("entries/index");
const { recording } = await inner("admin/identify");

export const LOCK = "lock";

export class World {
  /** The store's grants, also of the turnstile: `{ lock, link, token, ttl, from, until, isReleased }`. */
  grants = [];
  /** In the order in which they were made. A call waits `from` one time `until` another. */
  calls = [];
  /** The calls that got the lock, in that order. */
  served = [];
  processes = [];
  #server;
  #inside = new Set();

  constructor() {
    const server = memory();
    const readers = this.#observed(server.sharing.readers);
    this.#server = { ...server, ...this.#observed(server), sharing: { ...server.sharing, readers } };
    this.#server.permits = new PermitServer(this.#server);
    this.#server.reservations = new ReservationServer(this.#server);
  }

  /** Takes a lock as a client of another library. Returns the function that releases it, unless it is taken. */
  async lockAsForeignClient(lock = LOCK) {
    const { reservations } = this.#server;
    if (await reservations.isTaken(lock)) return undefined;
    reservations.foreign.add(lock);
    return () => reservations.foreign.delete(lock);
  }

  get reservationRefusals() {
    return this.#server.reservations.refusals;
  }

  /**
   * If `recordsHolders`, each grant takes another round trip. If `wholePermits`, a permit is one request and the readers
   * are limited, as on Redis. A Worker has its own `Manager`.
   */
  process({ recordsHolders, wholePermits, Manager = LockManager, ...network }) {
    const link = new Link(network);
    const store = link.to(this.#server);
    if (wholePermits) {
      store.sharing.permits = link.permitsOf(store, this.#server);
      store.sharing.hasReaderList = true;
    }
    const records = recordsHolders && recording(store, { record: () => sleep(link.roundTrip) }, "", assert.fail);
    const client = { ...store, ...records };
    const process = { link, store: client, isWorker: Manager !== LockManager, locks: new Manager(client) };
    this.processes.push(process);
    return process;
  }

  /** Makes one request, and resolves to its record when it has ended. */
  async call(process, { hold = 1, timeout, ...options } = {}) {
    const call = { process, ...options, number: this.calls.length, from: now(), failures: 0 };
    this.calls.push(call);
    const signal = timeout && AbortSignal.timeout(timeout);
    const end = (outcome) => call.outcome ?? Object.assign(call, { outcome, until: now() });
    signal?.addEventListener("abort", () => end("aborted"));
    try {
      await process.locks.request(LOCK, { ...options, signal, onError: () => call.failures++ }, (lease) => {
        end(lease ? "served" : "busy");
        return lease && this.#work(call, lease, hold);
      });
    } catch (error) {
      end("denied");
      call.error = error;
    }
    return Object.assign(call, { settled: now() });
  }

  /** Makes `count` requests that are `gap` ms apart on average, whether or not earlier ones were served. */
  async arrivals(process, count, gap, options) {
    const calls = [];
    while (calls.length < count) {
      await sleep(between(0, 2 * gap));
      calls.push(this.call(process, options()));
    }
    return Promise.all(calls);
  }

  /** Runs `tasks` loops of requests for `duration` ms. */
  crowd(process, tasks, duration, options) {
    const end = now() + duration;
    const task = async () => {
      while (now() < end) await this.call(process, options);
    };
    return Promise.all(Array.from({ length: tasks }, task));
  }

  async #work(call, lease, hold) {
    call.overlaps = [...this.#inside].some((other) => excludes(lease, other) && !other.signal.aborted);
    call.lock = call.limit ? slotName(LOCK, lease.slot) : LOCK;
    call.token = lease.token;
    call.readToken = lease.readToken;
    call.tokenWentBack = lease.tokenWentBack;
    this.served.push(call);
    this.#inside.add(lease);
    await sleep(hold);
    this.#inside.delete(lease);
  }

  #observed(store) {
    const current = new Map();
    const ask = async (call) => {
      const { lock, link, request } = call;
      const reply = await store.ask(call);
      const grant = current.get(request.nonce);
      const until = now() + request.term / 1_000;
      if (reply.kind === "granted" && grant?.token !== reply.token) {
        this.grants.push({ lock, link, token: reply.token, ttl: until - now(), from: now(), until });
        current.set(request.nonce, this.grants.at(-1));
      }
      if (reply.kind === "renewed") grant.until = until;
      if (reply.kind === "released") Object.assign(grant, { until: now(), isReleased: true });
      return reply;
    };
    return { ask };
  }
}

function excludes(lease, other) {
  const haveSameSlot = lease.slot !== undefined && lease.slot === other.slot;
  return haveSameSlot || lease.mode !== "shared" || other.mode !== "shared";
}
