// The package in workerd, where a bundler supplies the WebAssembly module.
import assert from "node:assert/strict";
import { join } from "node:path";
import { env } from "node:process";
import { describe, test } from "node:test";

import { TOKEN, bridge } from "./redis-bridge.mjs";
import { serve } from "./workerd.mjs";

const url = await bridge(Number(env.TENURE_REDIS));

// From 2024-10-14 one request can wake another, and from 2024-11-11 `fetch` takes the option `cache`.
const targets = [
  { release: "workerd", date: "2024-10-01" },
  { release: "workerd", date: "2026-01-01" },
  { release: "workerd-20260426", date: "2026-01-01" },
];

describe("workerd", { concurrency: true }, () => {
  for (const target of targets) {
    const title = `${target.release} as of ${target.date}`;
    test(title, { timeout: 120_000 }, async (t) => {
      const origin = await serve(t, join(import.meta.dirname, "pages/edge.js"), target);
      async function run(action) {
        const body = JSON.stringify({ action, url, token: TOKEN, name: `${title} ${action}` });
        const response = await fetch(origin, { method: "POST", body });
        const text = await response.text();
        assert.equal(response.status, 200, `${action}: ${text}`);
        return JSON.parse(text);
      }

      async function keepsALease() {
        const { token, aborted, quorum, refused } = await run("keep");
        assert.match(token, /^[1-9]/);
        assert.deepEqual([aborted, quorum, refused], [false, "wait", "LeaseDeniedError"]);
      }

      async function sharesAManager() {
        const tokens = await Promise.all([1, 2, 3, 4].map(() => run("share")));
        assert.equal(new Set(tokens).size, 4);
        // The runtime cancels the holder's timers when its response ends, so the lease must expire.
        assert.ok(BigInt(await run("abandon")) < BigInt(await run("abandon")));
      }

      await Promise.all([keepsALease(), sharesAManager()]);
      const [onRedis, onAzure] = target.date > "2024-11-11" ? ["no-store", "no-store"] : ["nothing", "no-cache"];
      assert.deepEqual(await run("cacheOptions"), { onRedis: [onRedis], onAzure });
      // Without wake-ups between requests, a manager does not order its requests.
      if (target.date > "2024-10-14") assert.deepEqual(await run("webLocks"), []);
    });
  }
});
