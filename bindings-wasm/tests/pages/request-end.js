// A Worker whose HTTP requests end early: after a release has failed, or during a store's check.
import { LockManager, redis, redlock } from "tenure";
import { durableObject } from "tenure/durable-object";
import { Election } from "tenure/election";

import { quiet } from "../behaviour/helpers.mjs";

export { LockObject } from "tenure/durable-object";

const OPTIONS = { ttl: 600_000, onError() {} };

/** A database that admits token 1, and locks nothing. */
const database = {
  runTransaction: (work) => work(),
  runQuery: async (_, text, values) => [values.length > 0 ? ["1", "7", "7", "false", "0", "held"] : ["7"]],
};

const manager = (store) => new LockManager(store, { ...OPTIONS, ...quiet });
const requestWith = (options) => (store, name, work) => manager(store).request(name, options, work);

const FORMS = {
  request: requestWith({}),
  reader: requestWith({ mode: "shared" }),
  permit: requestWith({ limit: 2 }),
  period: requestWith({ oncePer: 3_600_000, noRetry: true }),
  requestAll: (store, name, work) => manager(store).requestAll([name, `${name} too`], work),
  fenced: (store, name, work) => manager(store).fenced(name, database, work),
  campaign: (store, name, work) => new Election(store, name, OPTIONS).campaign("here", work),
  async failure(store, name, work) {
    await manager(store)
      .request(name, () => Promise.reject(work()))
      .catch(() => {});
  },
  async release(store, name, work) {
    const lease = await manager(store).acquire(name);
    work();
    await lease.release();
  },
};

/** Each sends its requests through `pass(send, address, init)`. */
const STORES = {
  object: (pass, { env }) =>
    durableObject({
      idFromName: (name) => env.LOCKS.idFromName(name),
      get: (id) => ({ fetch: (url, init) => pass(() => env.LOCKS.get(id).fetch(url, init), id, init) }),
    }),
  redis: (pass, { urls, token }) => redis(urls[0], restOptions(pass, token)),
  redlock: (pass, { urls, token }) => redlock(urls.slice(1), restOptions(pass, token)),
};

function restOptions(pass, token) {
  return { token, fetch: (url, init) => pass(() => fetch(url, init), url, init), ...quiet };
}

/** Each request after the work fails once. Resolves to how many did, and how many were repeated before the call ended. */
async function failReleases(task) {
  const [failed, repeated] = [new Set(), new Set()];
  let isAfterWork = false;

  async function pass(send, address, { body }) {
    const request = `${address} ${body}`;
    if (failed.has(request)) {
      repeated.add(request);
    } else if (isAfterWork && repeated.size === 0 && !/"(here|watch|unwatch)"/.test(body)) {
      failed.add(request);
      throw new Error("the store is restarting");
    }
    return send();
  }

  await FORMS[task.form](STORES[task.store](pass, task), task.form, () => void (isAfterWork = true));
  return { failed: failed.size, repeated: repeated.size };
}

/** While this is set, a request of a check calls it, and gets no response. */
let onQuery;
const moduleStores = new Map();
let commands = 0;

function sharedFetch(url, init) {
  commands++;
  return onQuery ? new Promise(onQuery) : fetch(url, init);
}

function storeFor({ store, isKept, urls, token }) {
  // Without a connect timeout, a check that was cancelled would never be given up.
  const [single, ...nodes] = urls.map((url) => `${url}/${isKept}?connect_timeout=0`);
  const options = { token, fetch: sharedFetch, ...quiet };
  const opened = store === "redis" ? redis(single, options) : redlock(nodes, options);
  if (!isKept) return opened;

  if (!moduleStores.has(store)) moduleStores.set(store, opened);
  return moduleStores.get(store);
}

/** The runtime cancels the check when the response has been sent. */
async function abandonCheck(task) {
  await new Promise((begun) => {
    onQuery = () => begun();
    void manager(storeFor(task)).request("abandoned", () => {});
  });
  onQuery = undefined;
  return null;
}

/** Resolves to the number of commands. */
async function lock(task) {
  commands = 0;
  await manager(storeFor(task)).request("checked", () => {});
  return commands;
}

export default {
  async fetch(request, env) {
    const task = { ...(await request.json()), env };
    return Response.json(await { failReleases, abandonCheck, lock }[task.action](task));
  },
};
