// Both sides of the lock endpoint pass the vectors of the Rust dialect. Its tests describe their format.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { memory } from "tenure";
import { http } from "tenure/http";
import { lockEndpoint } from "tenure/server";

import { ENDPOINT } from "./behaviour/endpoint.mjs";

const lines = readFileSync(new URL("../../adapters/dialects/tests/endpoint.jsonl", import.meta.url), "utf8");
const vectors = lines
  .trimEnd()
  .split("\n")
  .map((line) => JSON.parse(line));

/** Returns the vector's response, for a request that has `id` in place of the vector's ID. */
function responseOf({ request, status, retryAfter, response }, id) {
  if (status === 0) return Object.defineProperty(Response.error(), "type", { value: "opaqueredirect" });
  const body = typeof response === "string" ? response : JSON.stringify(response);
  return new Response(body.replace(request.id, id), { status, headers: retryAfter && { "Retry-After": retryAfter } });
}

function describe({ kind, token, promise, term, permanent, retryAfter }) {
  const time = promise?.term ?? term ?? retryAfter;
  return [kind, token, permanent && "permanently", time / 1_000].filter(Boolean).join(" ");
}

for (const vector of vectors) {
  test(`the client: ${vector.title}`, async () => {
    const { id, name, kind, nonce, token, ttl } = vector.request;
    let sent;
    const store = http(ENDPOINT, {
      async fetch(_, { body }) {
        sent = JSON.parse(body);
        if (sent.kind === kind) return responseOf(vector, sent.id);
        return Response.json({ tenure: 1, id: sent.id, kind: "granted", token, ttl });
      },
    });
    const request = { kind, nonce: BigInt(`0x${nonce}`), term: ttl * 1_000 };
    const call = { lock: name, request, signal: new AbortController().signal };
    // The store takes a renewal's token from the grant.
    if (token) await store.ask({ ...call, request: { ...request, kind: "acquire" } });
    const outcome = await store.ask(call).catch((error) => error);
    assert.deepEqual({ ...sent, id }, vector.request);
    assert.equal(describe(outcome.failure ?? outcome), vector.outcome);
    if (vector.message) assert.ok(outcome.message.includes(vector.message), outcome.message);
    if (vector.proof) assert.equal(store.proof({ name, token: outcome.token }), vector.proof);
  });
}

test("the server gives the served responses, and verifies their proofs", async () => {
  function authorize(_, name) {
    if (name === "throws") throw new Error("the sessions are unavailable");
    return name !== "denied" && "user";
  }
  const endpoint = lockEndpoint(memory(), { authorize, onError() {} });
  const headers = { "Content-Type": "application/json" };
  for (const { request, status, response, proof } of vectors.filter(({ served }) => served)) {
    const actual = await endpoint(new Request(ENDPOINT, { method: "POST", headers, body: JSON.stringify(request) }));
    assert.deepEqual([actual.status, await actual.json()], [status, response]);
    if (proof) assert.equal(await endpoint.verify("user", request.name, proof), BigInt(response.token));
  }
});
