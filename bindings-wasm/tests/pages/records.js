// A Worker that runs the test case that a request names, on D1 or R2.
import assert from "node:assert/strict";

import { LockManager } from "tenure";
import { D1Fence, R2Fence, d1, r2 } from "tenure/cloudflare";

import { cases } from "../behaviour/cases.mjs";
import { groupCases, periodCases } from "../behaviour/sharing.mjs";

const stores = { D1: (env) => d1(env.DB), R2: (env) => r2(env.BUCKET, { prefix: "locks" }) };
const stale = { name: "StaleTokenError", highest: 2n ** 60n + 1n };
const [older, newer] = [2n ** 60n, stale.highest];

const others = {
  async "a D1 fence rolls back the batch of an older holder"({ DB }) {
    await DB.exec("CREATE TABLE orders (total INTEGER)");
    const fence = new D1Fence(DB, "orders");
    const add = (token, total) =>
      fence.batch(token, [DB.prepare("INSERT INTO orders VALUES (?) RETURNING total").bind(total)]);
    assert.deepEqual((await add(older, 1))[0].results, [{ total: 1 }]);
    await fence.install(newer);
    await assert.rejects(add(older, 2), stale);
    await assert.rejects(fence.install(older), stale);
    await assert.rejects(fence.batch(newer, [DB.prepare("SELECT json('x')")]), /malformed JSON/);
    await add(newer, 3);
    assert.deepEqual(await DB.prepare("SELECT total FROM orders").raw(), [[1], [3]]);
  },

  async "an R2 fence refuses the change of an older holder"({ BUCKET }) {
    const fence = new R2Fence(BUCKET, "orders");
    const append = (token) => fence.change(token, (data) => `${new TextDecoder().decode(data)}x`);
    await Promise.all([append(older), append(older), append(older)]);
    assert.equal((await fence.install(newer)).length, 3);
    await assert.rejects(append(older), stale);
    assert.equal(await (await BUCKET.get("orders")).text(), `tenure-token: ${newer}\nxxx`);
  },

  async "throttled fence writes to R2 are retried, a few times"({ BUCKET }) {
    let refusals = 1;
    const throttled = {
      get: (key) => BUCKET.get(key),
      head: (key) => BUCKET.head(key),
      put: async (key, ...rest) => {
        if (!key.endsWith(".lock") && refusals-- > 0) throw new Error("put: too many writes to this object. (10058)");
        return BUCKET.put(key, ...rest);
      },
    };
    const fence = new R2Fence(throttled, "throttled");
    await fence.change(older, (data) => `${new TextDecoder().decode(data)}x`);
    assert.equal(await (await BUCKET.get("throttled")).text(), `tenure-token: ${older}\nx`);
    refusals = 1;
    await r2(throttled).raiseFence("throttled", older, new AbortController().signal);
    refusals = 10;
    await assert.rejects(fence.install(newer), /10058/);
    assert.equal(refusals, 6);
  },

  async "records have the layout of the SQLite and S3 stores"(env) {
    for (const connect of Object.values(stores)) await new LockManager(connect(env)).request("layout", () => {});
    const row = await env.DB.prepare("SELECT writes, token, nonce FROM tenure_records WHERE id = 'layout'").first();
    assert.deepEqual(row, { writes: 2, token: 1, nonce: null });
    assert.deepEqual(await (await env.BUCKET.get("locks/layout.lock")).json(), { tenure: 1, writes: "2", token: "1" });
  },

  async "SQL can read and change the record of a period in D1"(env) {
    const run = () => new LockManager(d1(env.DB)).request("repair", { period: { start: 1e6, end: 2e6 } }, Boolean);
    const hash = await crypto.subtle.digest("SHA-256", new TextEncoder().encode("repair~done"));
    const id = `~${Array.from(new Uint8Array(hash), (byte) => byte.toString(16).padStart(2, "0")).join("")}~fence`;
    assert.deepEqual([await run(), await run()], [true, false]);
    await env.DB.prepare("UPDATE tenure_records SET token = 1000 WHERE id = ? AND token = 2000").bind(id).run();
    assert.equal(await run(), true);
  },

  async "a foreign object or a wrong binding is refused"(env) {
    await env.BUCKET.put("locks/foreign.lock", "{}");
    await assert.rejects(new LockManager(stores.R2(env)).acquire("foreign"), /token, nonce or term is malformed/);
    assert.throws(() => d1(env.BUCKET), /D1 database/);
    assert.throws(() => r2(env.DB), /R2 bucket/);
  },
};

const everyStore = { ...cases, ...groupCases, ...periodCases };

export default {
  async fetch(request, env) {
    if (request.method === "GET") return Response.json(Object.keys(others));
    const { store, name } = await request.json();
    try {
      await (store ? everyStore[name](() => stores[store](env), name) : others[name](env));
      return new Response("ok");
    } catch (error) {
      return new Response(`${error.stack}\n${error.cause?.stack}`, { status: 500 });
    }
  },
};
