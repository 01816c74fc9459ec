// The Worker of workerd.test.mjs.
import { LockManager, azureBlob, redis } from "tenure";
import { Quorum } from "tenure/quorum";

import { memory } from "../portable/memory-store.mjs";
import { failures } from "../portable/web-locks.mjs";

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const connect = ({ url, token }) => new LockManager(redis(url, { token, onWarning() {} }), { ttl: 12_000 });

/** Returns the name of the error from an Azure that refuses everything, if this runtime accepts the request. */
async function refused() {
  const fetch = async (url, request) => {
    new Request(url, request);
    return new Response(null, { status: 403 });
  };
  const locks = new LockManager(azureBlob("https://account.blob.core.windows.net/locks", { fetch }));
  return locks.acquire("edge", { signal: AbortSignal.timeout(20_000) }).catch(({ name }) => name);
}

/** Returns how the requests of a lock, which go through the real `fetch`, tell caches not to answer. */
async function cacheOptions({ url, token, name }) {
  const seen = new Set();
  const observed = (address, request) => {
    if (request.method !== "PUT") seen.add(request.cache ?? request.headers["Cache-Control"] ?? "nothing");
    return fetch(address, request);
  };
  await new LockManager(redis(url, { token, fetch: observed, onWarning() {} })).request(name, () => {});
  const onRedis = [...seen];
  seen.clear();
  // This server refuses every request, but the self-check gets as far as a HEAD.
  const locks = new LockManager(azureBlob(`${url}/locks`, { fetch: observed, onWarning() {} }), { onError() {} });
  await locks.acquire(name, { ifAvailable: true }).catch(() => {});
  return { onRedis, onAzure: [...seen][0] };
}

/** One manager for all HTTP requests. */
let shared;

const actions = {
  async keep(store) {
    const taken = await connect(store).request(store.name, async (lease) => {
      // Longer than the TTL, so the lease must be renewed.
      await sleep(15_000);
      return { token: `${lease.token}`, aborted: lease.signal.aborted };
    });
    return { ...taken, quorum: new Quorum(3).poll().kind, refused: await refused() };
  },
  share: (store) => (shared ??= connect(store)).request(store.name, (lease) => sleep(20).then(() => `${lease.token}`)),
  abandon: async (store) => `${(await shared.acquire(store.name)).token}`,
  cacheOptions,
  webLocks: () => failures(new LockManager(memory())),
};

export default {
  async fetch(request) {
    const { action, ...store } = await request.json();
    return Response.json(await actions[action](store));
  },
};
