// In workerd, whatever an HTTP request has left running ends with its response.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, describe, test } from "node:test";

import { TOKEN, bridge } from "./redis-bridge.mjs";
import { startRedis } from "./servers.mjs";
import { serve } from "./workerd.mjs";

const limit = { timeout: 60_000 };

/** One single server, and the three of a RedLock. */
const urls = await Promise.all([0, 1, 2, 3].map(async () => bridge((await startRedis()).port)));
const settings = { date: "2026-01-01", objects: { LOCKS: "LockObject" } };
const worker = await serve({ after }, join(import.meta.dirname, "pages/request-end.js"), settings);

async function run(action, task) {
  const body = JSON.stringify({ action, urls, token: TOKEN, ...task });
  return (await fetch(worker, { method: "POST", body })).json();
}

describe("a failed release is sent again before the call ends", { concurrency: true }, () => {
  const everywhere = ["request", "failure", "release", "requestAll", "campaign"];
  const formsByStore = {
    object: [...everywhere, "reader", "permit", "period", "fenced"],
    redis: [...everywhere, "reader", "permit", "period"],
    redlock: everywhere,
  };

  for (const [store, forms] of Object.entries(formsByStore)) {
    for (const form of forms) {
      test(`${store}: ${form}`, limit, async () => {
        const { failed, repeated } = await run("failReleases", { store, form });
        // A RedLock needs only two of its three servers. Its slowest one may also have failed late requests of the acquire.
        const locks = form === "requestAll" ? 2 : 1;
        const needed = store === "redlock" ? 2 * locks : failed;
        assert.ok(failed > 0 && repeated >= needed, `${repeated} of ${failed} were repeated`);
      });
    }
  }
});

for (const store of ["redis", "redlock"]) {
  for (const isKept of [false, true]) {
    const where = isKept ? "at module level" : "in each request";

    test(`${store} ${where}: a request that is cancelled during the check blocks no other`, limit, async () => {
      await run("abandonCheck", { store, isKept });
      assert.ok((await run("lock", { store, isKept })) > 2);
      if (store === "redis") assert.equal(await run("lock", { store, isKept }), 2);
    });
  }
}
