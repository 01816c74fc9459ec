// The lock endpoint and the page's store: setup, failures and the wire format.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { StoreError, azureBlob, etcd, fromFunction, memory, redis, redlock } from "tenure";
import { d1, r2 } from "tenure/cloudflare";
import { Election, LockManager, http } from "tenure/http";
import { lockEndpoint } from "tenure/server";

import { ENDPOINT, NONCE, authorize, pageStore, post } from "./behaviour/endpoint.mjs";
import { sleep, until } from "./behaviour/helpers.mjs";

const limit = { timeout: 60_000 };
const silent = { onError() {} };
const acquire = { name: "doc", kind: "acquire", nonce: NONCE, ttl: 30_000 };
const refused = (permanent) => ({ kind: "refused", permanent });

/** Sends one acquire as a page does, and returns the reply or the error. */
function attempt(endpoint) {
  const call = {
    lock: "doc",
    request: { kind: "acquire", nonce: 1n, term: 30e6 },
    signal: new AbortController().signal,
  };
  return pageStore(endpoint)
    .ask(call)
    .catch((error) => error);
}

test("an endpoint needs authorize, valid options and a Request", async () => {
  for (const options of [undefined, {}, { authorize: true }])
    assert.throws(() => lockEndpoint(memory(), options), /needs authorize/);
  for (const maxTtl of [0, NaN, Infinity, "1m", null])
    assert.throws(() => lockEndpoint(memory(), { authorize, maxTtl }), /maxTtl/);
  await assert.rejects(lockEndpoint(memory(), { authorize })({ headers: {} }), /takes a Request/);
});

test("other stores and modes are refused by name", async () => {
  const others = {
    "etcd()": etcd("http://127.0.0.1:1"),
    "azureBlob()": azureBlob("http://127.0.0.1:1/account/locks?sig=x"),
    "redlock()": redlock([1, 2, 3].map((port) => `redis://127.0.0.1:${port}`)),
    "queue=fair": redis("redis://127.0.0.1:1?queue=fair"),
    "d1()": d1({ prepare() {}, batch() {} }),
    "r2()": r2({ get() {}, put() {}, head() {} }),
    "http()": http(ENDPOINT),
    custom: fromFunction(() => {}),
  };
  const naming = (text) => (error) => error.name === "NotSupportedError" && error.message.includes(text);
  for (const [name, store] of Object.entries(others))
    assert.throws(() => lockEndpoint(store, { authorize }), naming(name));
  const locks = new LockManager(pageStore(lockEndpoint(memory(), { authorize })));
  await assert.rejects(locks.acquire("doc", { mode: "shared" }), naming("shared mode"));
  await assert.rejects(locks.acquire("doc", { limit: 2, slotsOnly: true }), naming("semaphores"));
  await assert.rejects(locks.acquire("doc", { oncePer: 60_000 }), naming("periods"));
});

test("a mistake in authorize allows nothing, and reaches only onError", async () => {
  const store = memory();
  const results = [true, 7, {}, { id: 7 }, "\ud800", { id: "a", value: {} }, new Response("", { status: 401 })];
  const mistakes = results.map((result) => [() => result, refused(true)]);
  for (const [mistaken, failure] of [...mistakes, [() => assert.fail("secret"), { kind: "notSent" }]]) {
    const errors = [];
    const error = await attempt(lockEndpoint(store, { authorize: mistaken, onError: (one) => errors.push(one) }));
    assert.deepEqual([error.code, error.failure, errors.length], ["application", failure, 1]);
    assert.doesNotMatch(error.message, /secret/);
  }
  assert.equal((await attempt(lockEndpoint(store, { authorize }))).token, 1n);
});

test("a store's failure keeps its class, and nothing else", async () => {
  const classes = [{ kind: "notSent" }, { kind: "unknown" }, refused(true), refused(false)];
  const causes = classes.map((one) => new StoreError(one, "secret", { kind: "authentication", code: "secret" }));
  for (const cause of [...causes, new Error("secret")]) {
    const [errors, store] = [[], { ...memory(), ask: () => Promise.reject(cause) }];
    const endpoint = lockEndpoint(store, { authorize, onError: (error) => errors.push(error) });
    assert.deepEqual((await attempt(endpoint)).failure, cause.failure ?? { kind: "unknown" });
    assert.deepEqual(errors, [cause]);
    assert.doesNotMatch(JSON.stringify(await post(endpoint, "alice", acquire)), /secret|authentication/);
  }
});

test("a proxy's response is classified by its status", async () => {
  const expected = [
    [[302, 307, 400, 401, 403, 404, 413], refused(true)],
    [[429], { ...refused(false), retryAfter: 3e6 }],
    [[200, 408, 500, 502, 503, 504], { kind: "unknown" }],
  ];
  for (const [statuses, failure] of expected) {
    for (const status of statuses) {
      for (const body of ["<html>", "null", '{"kind":"granted","token":"1","ttl":30000}']) {
        const error = await attempt(async () => new Response(body, { status, headers: { "Retry-After": "3" } }));
        assert.deepEqual(error.failure, failure, `${status}`);
      }
    }
  }
});

test("a cached response grants nothing", async () => {
  const endpoint = lockEndpoint(memory(), { authorize });
  let cached;
  const cache = async (request) => new Response((cached ??= await (await endpoint(request)).text()));
  assert.equal((await attempt(cache)).kind, "granted");
  assert.match((await attempt(cache)).message, /for another request/);
});

test("an expired login ends waits and observers, but renewals and releases are retried", limit, async () => {
  const endpoint = lockEndpoint(memory(), { authorize });
  const served = [];
  let expiredFor = [];
  const store = pageStore(async (request) => {
    const body = await request.text();
    const { kind } = JSON.parse(body);
    if (expiredFor[0] === kind) return (expiredFor.shift(), new Response("", { status: 401 }));
    return endpoint(new Request(ENDPOINT, { method: "POST", headers: request.headers, body })).finally(() =>
      served.push(kind),
    );
  });
  const lease = await new LockManager(store, { ttl: 12_000, ...silent }).acquire("doc");
  expiredFor = ["acquire", "observe", "renew", "release"];
  await assert.rejects(new LockManager(store, silent).acquire("doc"), ({ cause }) => cause.kind === "authentication");
  await assert.rejects(new Election(store, "doc", silent).leaders().next(), { kind: "authentication" });
  await until(() => expiredFor.length === 1 && served.includes("renew"));
  assert.equal(lease.signal.aborted, false);
  await lease.release();
  await until(() => served.includes("release"));
});

test("a tab that waits and observes sends at most two requests a second", limit, async () => {
  const endpoint = lockEndpoint(memory(), { authorize });
  await post(endpoint, "bob", { ...acquire, ttl: 60_000 });
  let sent = 0;
  const election = new Election(
    pageStore((request) => (sent++, endpoint(request))),
    "doc",
  );
  const start = performance.now();
  const ended = Promise.allSettled([election.campaign("", () => {}), election.leaders().next()]);
  await sleep(3_500);
  const [count, seconds] = [sent, (performance.now() - start) / 1_000];
  await Promise.all([election.close(), ended]);
  assert.ok(count >= 2 && count <= 2 + 2 * seconds, `${count} requests in ${seconds} s`);
});

test("the messages and hashes are those of the reference", async () => {
  const page = readFileSync(new URL("../../docs/reference/lock-endpoint.md", import.meta.url), "utf8");
  const [request, reply] = page.match(/^\{.*/gm).map((line) => JSON.parse(line));
  const store = memory();
  const endpoint = lockEndpoint(store, { authorize: () => "zoë" });
  assert.deepEqual(await post(endpoint, null, request), { status: 200, ...reply });

  const { name, nonce } = request;
  const hash = (text) => createHash("sha256").update(text).digest("hex").slice(0, 32);
  const stored = hash(`14:tenure/1/nonce4:zoë5:doc:132:${nonce}`);
  await post(endpoint, null, { name, nonce, kind: "publish", token: "1", edition: 1, value: "" });
  assert.equal((await store.leaders.look(name)).leader.nonce, BigInt(`0x${stored}`));
  assert.equal((await post(endpoint, null, { name, kind: "observe" })).grant, hash(`14:tenure/1/grant32:${stored}`));
});

test("outside a page, as in server rendering, a relative URL fails only at a request", async () => {
  const locks = new LockManager(http("/locks"), silent);
  await assert.rejects(locks.acquire("doc"), { name: "LeaseDeniedError", message: /absolute URL/ });
});

test("headers can be a Headers object, and can repeat the content type", async () => {
  const endpoint = lockEndpoint(memory(), { authorize });
  const fetch = (...request) => endpoint(new Request(...request));
  for (const headers of [new Headers({ User: "alice" }), { User: "alice", "content-type": "application/json" }]) {
    assert.equal(await new LockManager(http(ENDPOINT, { headers, fetch })).request("doc", () => "held"), "held");
  }
});

test("the connection of a partly read body is not used again", async () => {
  const init = { method: "POST", headers: { "Content-Type": "application/json" }, body: " ".repeat(40_000) };
  const response = await lockEndpoint(memory(), { authorize })(new Request(ENDPOINT, init));
  assert.equal(response.headers.get("Connection"), "close");
});
