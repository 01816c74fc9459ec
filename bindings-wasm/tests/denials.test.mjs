// HTTP status 401 or 403 ends a wait, but neither a lease nor its release.
import assert from "node:assert/strict";
import { after, describe, test } from "node:test";

import { LockManager, azureBlob, etcd, redis, redlock } from "tenure";
import { Election } from "tenure/election";

import { azurite } from "./azurite.mjs";
import { quiet, sleep, until } from "./behaviour/helpers.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { startEtcd, startRedis } from "./servers.mjs";

const startRest = async () => bridge((await startRedis()).port);
const [{ host }, azure, rest, ...nodes] = await Promise.all([startEtcd(), azurite(), ...[0, 1, 2, 3].map(startRest)]);
after(() => azure.stop());

const STORES = {
  etcd: (fetch) => etcd(`http://${host}`, { fetch, ...quiet }),
  azure: (fetch) => azureBlob(azure.container, { fetch, ...quiet }),
  redis: (fetch) => redis(rest, { token: TOKEN, fetch, ...quiet }),
  redlock: (fetch) => redlock(nodes, { token: TOKEN, fetch, ...quiet }),
};
const KINDS = { 401: "authentication", 403: "permission" };
const BODIES = ["", "<html>No</html>", '{"error":"Forbidden"}', '{"error":"JWT expired","code":16}', '{"result":null}'];
const limit = { timeout: 120_000 };
const silent = { onError() {} };

let names = 0;
const newName = () => `denied-${names++}`;
const bounded = () => ({ signal: AbortSignal.timeout(30_000) });
const take = (store, name = newName()) => new LockManager(store, silent).request(name, bounded(), () => {});
const observe = (store) => new Election(store, newName(), silent).leaders(bounded()).next();

/** A `fetch` that answers in place of the store while `denies(url, request)`. */
const proxy = (denies, status, body) => async (url, request) =>
  denies(url, request) ? new Response(body, { status }) : fetch(url, request);

async function isDenied(wait, status) {
  const error = await wait.then(assert.fail, (thrown) => thrown);
  if (error.name !== "LeaseDeniedError") throw error;
  assert.equal(error.cause.kind, KINDS[status], error.message);
}

const REFUSALS = [401, 403].flatMap((status) => BODIES.map((body) => [status, body]));

async function forEachRefusal(check) {
  for (const refusal of REFUSALS) await check(...refusal);
}

async function heldName(t, open) {
  const lease = await new LockManager(open()).acquire(newName(), { ttl: 60_000 });
  t.after(() => lease.release());
  return lease.name;
}

await take(STORES.redlock());

for (const [name, open] of Object.entries(STORES)) {
  for (const isChecked of [false, true]) {
    test(`${name}: a refusal ${isChecked ? "after" : "during"} the self-check ends every kind of wait`, limit, () =>
      forEachRefusal(async (status, body) => {
        let denies = false;
        const store = open(proxy(() => denies, status, body));
        if (isChecked) await take(store);
        denies = true;
        const locks = new LockManager(store, silent);
        const modes = [{}, { limit: 2, slotsOnly: true }];
        if (locks.guarantees.sharing !== "none") modes.push({ mode: "shared" }, { limit: 16 });
        await Promise.all([
          ...modes.map((mode) => isDenied(locks.acquire(newName(), { ...mode, ...bounded() }), status)),
          isDenied(new Election(store, newName(), silent).campaign("", bounded(), assert.fail), status),
          assert.rejects(observe(store), { name: "StoreError", kind: KINDS[status] }),
        ]);
      }),
    );
  }
}

// These wait for renewals and retries, so they run together.
describe("behind a proxy", { concurrency: true }, () => {
  for (const [name, open] of Object.entries(STORES)) {
    test(`${name}: a leader's renewal, value and release are retried`, limit, async () => {
      let denies = false;
      const failed = new Set();
      const options = { ttl: 15_000, onError: (_, { request }) => failed.add(request) };
      const election = new Election(open(proxy(() => denies, 401)), newName(), options);
      await election.campaign("old", async (lease) => {
        const expired = sleep(options.ttl);
        denies = true;
        lease.proclaim("new");
        await until(() => failed.has("renew") && failed.has("proclaim"));
        denies = false;
        await expired;
        lease.check();
        assert.equal((await election.leader()).value, "new");
      });
      // The TTL outlasts the next wait.
      await election.campaign("", { ttl: 60_000 }, () => (denies = true));
      await until(() => failed.has("release"));
      denies = false;
      await take(open(), election.name);
    });
  }

  for (const path of ["/kv/txn", "/lease/keepalive"]) {
    test(`etcd: a refusal of only ${path} ends a wait`, limit, async (t) => {
      const name = await heldName(t, STORES.etcd);
      const denies = (url) => url.endsWith(path);
      const wait = (status, body) => take(STORES.etcd(proxy(denies, status, body)), name);
      await Promise.all(REFUSALS.map(([status, body]) => isDenied(wait(status, body), status)));
    });
  }

  test("etcd: a waiter whose watch is forbidden polls", limit, async () => {
    const lease = await new LockManager(STORES.etcd()).acquire(newName());
    const store = STORES.etcd(proxy((url) => url.endsWith("/watch"), 403));
    const locks = new LockManager(store, { onError: () => lease.release() });
    assert.equal(await locks.request(lease.name, bounded(), () => "held"), "held");
  });

  for (const step of ["HEAD", "comp=metadata"]) {
    test(`azure: a refusal of only ${step} ends a wait, and the blob's lease is released`, limit, async () => {
      for (const status of [401, 403]) {
        const name = newName();
        const store = STORES.azure(
          proxy((url, { method }) => url.includes(name) && (method + url).includes(step), status),
        );
        await isDenied(new LockManager(store, silent).acquire(name, { ttl: 60_000, ...bounded() }), status);
        await take(STORES.azure(), name);
      }
    });
  }

  test("redlock: a minority's refusal ends nothing", limit, () =>
    take(STORES.redlock(proxy((url) => url === nodes[0], 401))),
  );

  for (const [state, fail] of Object.entries({
    down: () => Promise.reject(new TypeError("fetch failed")),
    silent: (signal) => new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
  })) {
    test(`redlock: a majority's refusal ends a wait while the other server is ${state}`, limit, async () => {
      for (const isChecked of [false, true]) {
        let denies = false;
        const others = proxy(() => denies, 401);
        const store = STORES.redlock((url, init) =>
          denies && url === nodes[0] ? fail(init.signal) : others(url, init),
        );
        if (isChecked) await take(store);
        denies = true;
        await isDenied(take(store), 401);
        await assert.rejects(observe(store), { kind: "authentication" });
      }
    });
  }
});

test("etcd: a stale token ends a wait unless a new login cures it", limit, async (t) => {
  const { host, etcdctl } = await startEtcd();
  await etcdctl("user", "add", "root:secret");
  await etcdctl("auth", "enable");
  await isDenied(take(etcd(`http://${host}`, { headers: { Authorization: "stale.1" }, ...quiet })), 401);

  const direct = fetch;
  let answer = direct;
  t.mock.method(globalThis, "fetch", (url, request) => answer(url, request));
  const locks = new LockManager(`etcd://root:secret@${host},${host}`, { ...quiet, ...silent });
  const request = () => locks.request(newName(), bounded(), () => {});
  const withStaleToken = (url, init) => direct(url, { ...init, headers: { Authorization: "stale.1" } });
  await request();
  answer = (url, init) => ((answer = direct), withStaleToken(url, init));
  await request();
  answer = (url, init) => (url.endsWith("/authenticate") ? direct : withStaleToken)(url, init);
  await isDenied(request(), 401);
  answer = proxy(() => true, 403, "<html>");
  await isDenied(request(), 403);
  await isDenied(take(`etcd://root:secret@${host},${host}`), 403);
});
