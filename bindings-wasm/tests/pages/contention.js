// The Worker of bench-object.mjs. Each request takes the lock once, and reports what that cost.
import { LockManager, durableObject } from "tenure/durable-object";

export { LockObject } from "tenure/durable-object";

/** In ms. */
const WORK = 100;

let arrivals = 0;

/** Returns `namespace` at a distance, and counts its requests in `result`. */
function distant(namespace, roundTrip, result) {
  async function send(id, url, init) {
    await scheduler.wait(roundTrip / 2);
    result.requests++;
    result.arrival ??= arrivals++;
    const response = await namespace.get(id).fetch(url, init);
    await scheduler.wait(roundTrip / 2);
    return response;
  }

  return { idFromName: (name) => namespace.idFromName(name), get: (id) => ({ fetch: send.bind(undefined, id) }) };
}

export default {
  async fetch(request, env) {
    const { name, races, roundTrip, timeout } = await request.json();
    const result = { requests: 0 };
    const store = durableObject(distant(env.LOCKS, roundTrip, result));
    // A store with its own `ask` has no queue.
    const locks = new LockManager(races ? { ...store, ask: (call) => store.ask(call) } : store);

    const start = Date.now();
    const work = (lease) => {
      result.wait = Date.now() - start;
      result.token = Number(lease.token);
      return scheduler.wait(WORK);
    };
    try {
      await locks.request(name, { signal: AbortSignal.timeout(timeout) }, work);
    } catch (error) {
      if (error.name !== "TimeoutError") throw error;
    }
    return Response.json(result);
  },
};
