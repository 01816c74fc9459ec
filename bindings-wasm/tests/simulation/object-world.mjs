// Requests to a Worker that contend for one Durable Object. Import it after `installFakeTime`.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";

import { between, chance, now, sleep } from "./time.mjs";

// The real digest runs in another thread, and virtual time would not wait for it.
crypto.subtle.digest = async (_, bytes) => Uint8Array.from(createHash("sha256").update(bytes).digest()).buffer;

globalThis.Cloudflare = {};
const { LockManager, LockObject, durableObject } = await import("tenure/durable-object");
const { Election } = await import("tenure/election");
const { lockEndpoint } = await import("tenure/server");
const { http } = await import("tenure/http");
delete globalThis.Cloudflare;

export const LOCK = "lock";
const RECORD = "__tenure:1:lock";

/** How often a holder compares its lease with what is stored, in ms. */
const SAMPLE = 100;

/** One object, with storage that outlasts its restarts. */
class Host {
  data = new Map();
  #instance;
  #crash;

  constructor() {
    this.restart();
  }

  restart() {
    this.#crash?.abort();
    const crash = new AbortController();
    const put = async (key, value) => {
      if (key === RECORD) checkChange(this.data.get(key), value);
      this.data.set(key, value);
    };
    const storage = { get: async (key) => this.data.get(key), put };
    this.#instance = new LockObject({ storage });
    this.#crash = crash;
  }

  async fetch(url, init) {
    const { signal } = this.#crash;
    const response = await this.#instance.fetch(new Request(url, init));
    if (signal.aborted) throw new Error("the object was reset");
    return response;
  }
}

/** A lease ends only by its release or its expiry. */
function checkChange(before, after) {
  if (!before || before.expires <= now() || after.expires === 0 || before.readers) return;
  assert.equal(after.token, before.token, "a held lock was granted again");
  assert.ok(after.expires >= before.expires, "a grant was shortened");
}

export class ObjectWorld {
  /** In the order in which they were made. A call waits `from` one time `until` another. */
  calls = [];
  /** The calls that got the lock, in that order. */
  served = [];
  /** The probabilities that a message is `lost`, `late` or `repeated`. */
  faults = {};
  #hosts = new Map();
  #arrivals = 0;
  #inside = new Set();

  host(name = LOCK) {
    if (!this.#hosts.has(name)) this.#hosts.set(name, new Host());
    return this.#hosts.get(name);
  }

  /** Returns a store whose requests are counted in `client`. Nothing passes once that `hasVanished`. */
  store(client) {
    const get = (name) => ({ fetch: (url, init) => this.#send(client, name, url, init) });
    return durableObject({ idFromName: (name) => name, get });
  }

  /**
   * Makes one request, and resolves to its record when it has ended. `as` is `racer` for a client without a queue,
   * `candidate`, `page`, or `page with take-overs`. A call that `vanishesAfter` some ms is cancelled by the runtime,
   * unless it `finishesWork` and has been granted the lock.
   */
  async call({ as, roundTrip = 10, hold = 100, timeout, vanishesAfter, finishesWork, locks, ...options } = {}) {
    const call = { as, roundTrip, ...options, number: this.calls.length, from: now(), requests: 0, errors: [] };
    this.calls.push(call);

    const controller = new AbortController();
    const vanish = () => {
      if (finishesWork && call.isGranted) return;
      call.hasVanished = true;
      controller.abort();
    };
    const timers = [];
    if (timeout) timers.push(setTimeout(() => controller.abort(), timeout));
    if (vanishesAfter) timers.push(setTimeout(vanish, vanishesAfter));

    const settings = { ...options, signal: controller.signal, onError: (error) => call.errors.push(error) };
    const work = (lease) => lease && this.#work(call, lease, hold);
    try {
      if (as === "candidate") await new Election(this.store(call), LOCK).campaign("", settings, work);
      else await (locks ?? new LockManager(this.#storeAs(call))).request(LOCK, settings, work);
    } catch (error) {
      if (!/^(Abort|LeaseLost|LeaseDenied)Error$/.test(error.name)) throw error;
      call.error = error;
    }

    for (const timer of timers) clearTimeout(timer);
    call.until ??= now();
    return call;
  }

  /** Returns a manager at module level. */
  manager(client) {
    return new LockManager(this.store(client), { onWarning() {} });
  }

  /** Makes `count` requests that are `gap` ms apart on average, whether or not earlier ones were served. */
  async arrivals(count, gap, options = () => ({})) {
    const calls = [];
    while (calls.length < count) {
      await sleep(between(0, 2 * gap));
      calls.push(this.call(options(calls.length)));
    }
    return Promise.all(calls);
  }

  /** Runs `tasks` loops of requests for `duration` ms, and resolves to their records. */
  async crowd(tasks, duration, options) {
    const end = now() + duration;
    const calls = [];
    const task = async () => {
      await sleep(between(0, 100));
      while (now() < end) calls.push(await this.call(options));
    };
    await Promise.all(Array.from({ length: tasks }, task));
    return calls;
  }

  #storeAs(call) {
    const store = this.store(call);
    if (call.as === "racer") return { ...store, ask: (asked) => store.ask(asked) };
    if (!call.as?.startsWith("page")) return store;

    const allowTakeOver = call.as === "page" ? undefined : () => true;
    const endpoint = lockEndpoint(store, { authorize: () => "user", allowTakeOver });
    return http("http://127.0.0.1/locks", { fetch: (url, init) => endpoint(new Request(url, init)) });
  }

  async #work(call, lease, hold) {
    const others = [...this.#inside].filter((other) => !other.signal.aborted);
    const areAllShared = [lease, ...others].every(({ mode }) => mode === "shared");
    assert.ok(others.length === 0 || areAllShared, `call ${call.number} ran beside another holder`);

    call.until = now();
    call.isServed = true;
    this.served.push(call);
    this.#inside.add(lease);

    const end = now() + hold;
    while (now() < end && !lease.signal.aborted) {
      const stored = this.host().data.get(RECORD);
      const isStored = stored.expires > now() && (lease.mode === "shared" || stored.token === lease.token);
      assert.ok(isStored, `call ${call.number} relies on a lease that is not stored`);
      await sleep(Math.min(SAMPLE, end - now()));
    }
    this.#inside.delete(lease);
  }

  async #send(client, name, url, init) {
    client.requests++;
    if (chance(this.faults.repeated ?? 0)) {
      void sleep(between(0, 6_000)).then(() =>
        this.host(name)
          .fetch(url, init)
          .catch(() => {}),
      );
    }

    const { kind, nonce } = JSON.parse(init.body);
    await this.#travel(client);
    client.arrival ??= this.#arrivals++;
    const response = await this.host(name).fetch(url, init);
    client.isGranted ||= this.host(name).data.get(RECORD)?.nonce === nonce;
    await this.#travel(client);

    return kind === "watch" ? this.#delayed(response, client) : response;
  }

  async #travel({ roundTrip, hasVanished }) {
    const { lost = 0, late = 0 } = this.faults;
    if (hasVanished || chance(lost)) return new Promise(() => {});
    await sleep(roundTrip / 2 + (chance(late) ? between(0, 6_000) : 0));
  }

  /** Makes each wake-up take half a round trip. */
  #delayed(response, { roundTrip }) {
    const delay = new TransformStream({
      transform: (chunk, controller) => sleep(roundTrip / 2).then(() => controller.enqueue(chunk)),
    });
    return new Response(response.body.pipeThrough(delay), response);
  }
}
