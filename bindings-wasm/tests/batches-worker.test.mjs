// In a Worker, each HTTP request must do its own I/O. The global below is how the package recognises one.
import assert from "node:assert/strict";
import { test } from "node:test";

import { startPostgres, startRedis } from "./servers.mjs";

globalThis.Cloudflare = {};
const { acquireEach, newNames, onPostgres, onRedis, releaseEach } = await import("./batch-sites.mjs");

const SITES = {
  Redis: async (t) => onRedis(t, (await startRedis()).url),
  PostgreSQL: async (t) => onPostgres(t, (await startPostgres()).url),
};

for (const [server, open] of Object.entries(SITES)) {
  test(`in a Worker, the locks of different callers never share a request to ${server}`, async (t) => {
    const { locks, traffic } = await open(t);
    await releaseEach(await acquireEach(locks, newNames(5)));
    assert.deepEqual(
      traffic.sent.map(({ size }) => size),
      Array(10).fill(1),
    );
  });
}
