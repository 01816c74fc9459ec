// No cache may answer a request to a store over HTTP.
import assert from "node:assert/strict";
import { after, test } from "node:test";

import { LockManager, PageBlobFence, RedisFence, azureBlob, etcd, redis } from "tenure";
import { Election } from "tenure/election";

import { azurite } from "./azurite.mjs";
import { quiet } from "./behaviour/helpers.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { startEtcd, startRedis } from "./servers.mjs";

const limit = { timeout: 60_000 };
const [server, { host }, azure] = await Promise.all([startRedis(), startEtcd(), azurite()]);
after(azure.stop);
const rest = await bridge(server.port);

/** Runs `work`, and returns the options of every call of the global `fetch`. */
async function recorded(t, work) {
  const { mock } = t.mock.method(globalThis, "fetch");
  await work();
  assert.ok(mock.calls.length > 0);
  return mock.calls.map((call) => call.arguments[1]);
}

const lead = async (store, name) => {
  const election = new Election(store, name, quiet);
  await election.campaign("here", () => election.leader());
};

const uses = {
  "Redis over HTTP": () => lead(redis(rest, { token: TOKEN, ...quiet }), "redis"),
  "a fence in Redis": () => new RedisFence(redis(rest, { token: TOKEN, ...quiet }), "orders").install(1n),
  etcd: () => lead(etcd(`http://${host}`, quiet), "etcd"),
  "an etcd URL and a period": () =>
    new LockManager(`etcd://user:password@${host}`, quiet).request("period", { atLeast: 1_000 }, () => {}),
  "Azure Blob": () => lead(azureBlob(azure.container, quiet), "azure"),
  "a page blob's fence, without a signal": () =>
    assert.rejects(new PageBlobFence(azure.container.replace("?", "/missing?"), quiet).install(1n)),
};

for (const [title, use] of Object.entries(uses)) {
  test(`${title}: every request bypasses the caches of HTTP, Next.js and React`, limit, async (t) => {
    for (const { cache, next, signal, headers } of await recorded(t, use)) {
      assert.deepEqual([cache, next, signal instanceof AbortSignal], ["no-store", { internal: true }, true]);
      assert.ok(!new Headers(headers).has("Cache-Control"), "CORS rules need not allow this header");
    }
  });
}

test("without the option `cache`, reads ask for a fresh response in a header", limit, async (t) => {
  const { Request } = globalThis;
  t.after(() => (globalThis.Request = Request));
  globalThis.Request = undefined;
  const requests = await recorded(t, () => lead(azureBlob(azure.container, quiet), "old"));
  assert.ok(requests.some(({ method }) => method === "HEAD"));
  for (const request of requests) {
    assert.ok(!("cache" in request));
    assert.equal(request.headers["Cache-Control"], request.method === "PUT" ? undefined : "no-cache");
  }
});
