// What the lock endpoint must do on every store. The cases run in Node and inside workerd.
// Each gets `connect`, which returns a store of another instance, and a lock name of its own.
import assert from "node:assert/strict";

import { Election, LockManager, http } from "tenure/http";
import { lockEndpoint } from "tenure/server";

import { until } from "./helpers.mjs";

/** Requests go straight to the endpoint's function, so nothing connects to this. */
export const ENDPOINT = "http://127.0.0.1:1/locks";
export const NONCE = "000102030405060708090a0b0c0d0e0f";
const ttl = 60_000;

export const authorize = (request) => request.headers.get("User");

/** Returns a page's store whose requests `endpoint` answers. */
export function pageStore(endpoint, user = "alice") {
  return http(ENDPOINT, { headers: { User: user }, fetch: (...request) => endpoint(new Request(...request)) });
}

/** Returns a `connect` for the cases of any store, whose requests alternate between two instances. */
export const throughEndpoint = (connect) => () => {
  const instances = [1, 2].map(() => lockEndpoint(connect(), { authorize, maxTtl: 120_000 }));
  return pageStore((request) => instances.reverse()[0](request));
};

/** Sends what any page could, and returns the reply with its status. */
export async function post(endpoint, user, fields, { headers, ...init } = {}) {
  const body = JSON.stringify({ tenure: 1, id: NONCE, ...fields });
  headers = { "Content-Type": "application/json", ...(user !== null && { User: user }), ...headers };
  const response = await endpoint(new Request(ENDPOINT, { method: "POST", headers, body, ...init }));
  assert.equal(response.headers.get("Cache-Control"), "no-store");
  return { status: response.status, ...(await response.json()) };
}

/** Runs `attempt` while Alice leads, and then checks that her lease, her value and the fence are unchanged. */
const whileAliceLeads = (attempt) => async (connect, name) => {
  const [store, signal] = [connect(), AbortSignal.timeout(50_000)];
  const endpoint = lockEndpoint(store, { authorize });
  const as = (user, fields, init) => post(endpoint, user, { name, ...fields }, init);
  const save = async (user, proof, lock = name) =>
    store.raiseFence(name, await endpoint.verify(user, lock, proof), signal);
  const refuses = async (code, ...request) => {
    const reply = await as(...request);
    assert.deepEqual([reply.code, reply.failure, reply.permanent], [code, "refused", true], JSON.stringify(request));
    assert.ok(reply.status >= 400 && reply.status < 500);
    return reply.message;
  };
  // A renewal with `ttl` would show.
  const { token } = await as("alice", { kind: "acquire", nonce: NONCE, ttl: 50_000 });
  const publish = { kind: "publish", nonce: NONCE, token, edition: 1, value: "Alice" };
  assert.equal((await as("alice", publish)).kind, "published");
  assert.equal(await save("alice", `${token}.${NONCE}`), undefined);
  const before = await store.leaders.look(name, signal);
  const stored = before.leader.nonce.toString(16).padStart(32, "0");

  await attempt({ as, refuses, save, name, token, stored, publish: { ...publish, edition: 9, value: "Mallory" } });

  assert.equal(await save("alice", `${token}.${NONCE}`), undefined);
  const after = await store.leaders.look(name, signal);
  assert.deepEqual([after.leader, after.value], [before.leader, "Alice"]);
  assert.ok(after.remaining <= before.remaining);
  assert.equal((await as("alice", { ...publish, edition: 2 })).kind, "published");
};

const lost = { name: "LeaseLostError" };
const acquire = { kind: "acquire", nonce: NONCE, ttl };
const release = { kind: "release", nonce: NONCE };

export const endpointCases = {
  "no nonce lets a second user acquire, renew, release or publish": whileAliceLeads(
    async ({ as, token, stored, publish }) => {
      const { grant } = await as("mallory", { kind: "observe" });
      for (const nonce of [NONCE, stored, grant]) {
        assert.deepEqual(await as("mallory", { ...acquire, nonce }), {
          status: 200,
          tenure: 1,
          id: NONCE,
          kind: "busy",
        });
        for (const request of [{ kind: "renew", token, ttl }, publish, release]) {
          assert.equal((await as("mallory", { ...request, nonce })).kind, "gone", request.kind);
        }
      }
    },
  ),

  "observers see neither the page's nonce nor the store's": whileAliceLeads(async ({ as, token, stored }) => {
    const seen = await as("mallory", { kind: "observe" });
    assert.deepEqual([seen.value, seen.token], ["Alice", token]);
    assert.ok(![NONCE, stored].includes(seen.grant));
  }),

  "a forged, borrowed or huge token never reaches the fence": whileAliceLeads(
    async ({ as, save, name, token, stored }) => {
      const own = await as("mallory", { ...acquire, name: `${name}-other` });
      for (const proof of [`${token}.${NONCE}`, `${token}.${stored}`, `${own.token}.${NONCE}`]) {
        for (const user of ["mallory", "", null, undefined]) await assert.rejects(save(user, proof), lost);
      }
      const tokens = [BigInt(token) + 1n, 2n ** 63n - 1n, 2n ** 64n + BigInt(token), 0, -1, `0${token}`];
      const proofs = [...tokens.map((one) => `${one}.${NONCE}`), token, undefined, [`${token}.${NONCE}`]];
      for (const proof of proofs)
        for (const user of ["alice", "mallory"]) await assert.rejects(save(user, proof), lost);
    },
  ),

  "a value needs the grant's own token, and a bounded edition and size": whileAliceLeads(
    async ({ as, refuses, token, publish }) => {
      for (const user of ["alice", "mallory"]) {
        assert.equal((await as(user, { ...publish, token: `${BigInt(token) + 1n}` })).kind, "gone");
        assert.equal((await as(user, { ...publish, edition: 0 })).kind, "gone");
        for (const edition of [2 ** 32, 2 ** 53 - 1, -1, 1.5, "2"])
          await refuses("malformed", user, { ...publish, edition });
        await refuses("malformed", user, { ...publish, value: "ü".repeat(2_049) });
      }
    },
  ),

  "a TTL above the limit is refused": whileAliceLeads(async ({ refuses, token }) => {
    for (const user of ["alice", "mallory"]) {
      for (const request of [acquire, { kind: "renew", nonce: NONCE, token }]) {
        assert.match(await refuses("ttl", user, { ...request, ttl: ttl + 1 }), /maxTtl of 60000/);
        for (const bad of [0, -1, 0.5, "9", null]) await refuses("malformed", user, { ...request, ttl: bad });
      }
    }
  }),

  "every request needs a user": whileAliceLeads(async ({ refuses, token, publish }) => {
    for (const request of [acquire, { ...acquire, kind: "renew", token }, release, publish, { kind: "observe" }]) {
      for (const user of [null, ""]) await refuses("denied", user, request);
    }
  }),

  "reserved and invalid names are refused": whileAliceLeads(async ({ refuses, name }) => {
    const suffixed = ["~turnstile", "~slot~0", "~queue~4", "~done"].flatMap((suffix) => [name + suffix, suffix]);
    for (const reserved of [...suffixed, "__tenure:1:fence", "app:__tenure:1:token"]) {
      for (const request of [acquire, { kind: "observe" }])
        await refuses("reserved", "mallory", { ...request, name: reserved });
    }
    for (const bad of [[name], 1, "\ud800", "x".repeat(1_025)])
      await refuses("malformed", "mallory", { ...acquire, name: bad });
  }),

  "watches, fences, other modes and other versions are refused by name": whileAliceLeads(async ({ refuses }) => {
    for (const kind of ["watch", "enqueue", "acquireShared", "raise", "constructor"]) {
      assert.match(await refuses("unsupported", "mallory", { ...acquire, kind }), RegExp(`"${kind}"`));
    }
    assert.match(await refuses("unsupported", "mallory", { ...acquire, mode: "shared" }), /"mode"/);
    await refuses("version", "alice", { ...release, tenure: 2 });
  }),

  "an oversized body is refused without being read": whileAliceLeads(async ({ refuses, name }) => {
    const padded = JSON.stringify({ tenure: 1, id: NONCE, name, ...release }).padEnd(32_769);
    await refuses("too_large", "alice", {}, { body: padded });
    let chunks = 0;
    const body = new ReadableStream({
      pull: (stream) => (chunks++ < 1_000 ? stream.enqueue(new Uint8Array(4_096)) : stream.close()),
    });
    await refuses("too_large", "mallory", {}, { body, duplex: "half" });
    assert.ok(chunks < 100);
  }),

  "another site cannot use the holder's login": whileAliceLeads(async ({ as, refuses }) => {
    const sites = ["cross-site", "same-site", "none"].map((site) => ({ "Sec-Fetch-Site": site }));
    const origins = ["http://127.0.0.1:10", "https://other.invalid", "null"].map((Origin) => ({ Origin }));
    for (const headers of [...sites, ...origins]) await refuses("cross_site", "alice", release, { headers });
    await refuses("content_type", "alice", release, { headers: { "Content-Type": "text/plain; application/json" } });
    for (const method of ["GET", "OPTIONS"]) await refuses("method", "alice", release, { method, body: undefined });
    const behindProxy = { Origin: "https://app.invalid", "Sec-Fetch-Site": "same-origin" };
    for (const headers of [{ Origin: "http://127.0.0.1:1" }, behindProxy]) {
      assert.equal((await as("alice", { kind: "observe" }, { headers })).kind, "leader");
    }
  }),

  async "the server's value replaces the page's"(connect, name) {
    const endpoint = lockEndpoint(connect(), { authorize: async () => ({ id: "7", value: "Mallory" }) });
    const election = new Election(pageStore(endpoint), name);
    await election.campaign("Alice", async () => {
      await until(() => election.leader());
      assert.equal((await election.leader()).value, "Mallory");
    });
  },

  async "a proof is verified until the release"(connect, name) {
    const endpoint = lockEndpoint(connect(), { authorize });
    const store = pageStore(endpoint);
    const lease = await new LockManager(store).acquire(name);
    const proof = store.proof(lease);
    assert.equal(await lockEndpoint(connect(), { authorize }).verify({ id: "alice" }, name, proof), lease.token);
    await lease.release();
    assert.throws(() => store.proof(lease), lost);
    await assert.rejects(endpoint.verify("alice", name, proof), lost);
  },

  async "verifying neither extends nor acquires"(connect, name) {
    const endpoint = lockEndpoint(connect(), { authorize });
    const { token } = await post(endpoint, "alice", { name, ...acquire, ttl: 500 });
    const verify = () => endpoint.verify("alice", name, `${token}.${NONCE}`);
    await until(async () => (await verify().catch((error) => error)).name === lost.name);
    assert.equal((await post(endpoint, "bob", { name, ...acquire })).kind, "granted");
  },

  async "repeated requests never revive an old token"(connect, name) {
    const endpoint = lockEndpoint(connect(), { authorize });
    const send = (fields) => post(endpoint, "alice", { name, nonce: NONCE, ...fields });
    const { token } = await send(acquire);
    assert.equal((await send(acquire)).token, token);
    await send(release);
    assert.ok(BigInt((await send(acquire)).token) > BigInt(token));
    assert.equal((await send({ kind: "renew", token, ttl })).kind, "gone");
    assert.equal((await send({ kind: "publish", token, edition: 1, value: "" })).kind, "gone");
    await assert.rejects(endpoint.verify("alice", name, `${token}.${NONCE}`), lost);
  },
};
