// D1 and R2 inside workerd, on Miniflare's local implementations. The Worker cannot reach any network.
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { fileURLToPath } from "node:url";

import { build } from "esbuild";
import { Miniflare, convertV4MiniflareOptions } from "miniflare";

import { WAKE_UP, cases } from "./behaviour/cases.mjs";
import { groupCases, periodCases } from "./behaviour/sharing.mjs";
import { folder } from "./servers.mjs";

const cwd = folder();
await build({
  entryPoints: [fileURLToPath(new URL("pages/records.js", import.meta.url))],
  bundle: true,
  format: "esm",
  conditions: ["workerd"],
  external: ["node:*"],
  loader: { ".wasm": "copy" },
  outfile: join(cwd, "0-main.js"),
});
const options = convertV4MiniflareOptions({
  host: "127.0.0.1",
  port: 0,
  // Otherwise it downloads the data of `request.cf`.
  cf: false,
  outboundService: () => assert.fail("the Worker made a request"),
  modulesRoot: cwd,
  modules: readdirSync(cwd)
    .toSorted()
    .map((name) => ({ type: name.endsWith(".wasm") ? "CompiledWasm" : "ESModule", path: join(cwd, name) })),
  compatibilityDate: "2026-01-01",
  compatibilityFlags: ["nodejs_compat"],
  d1Databases: ["DB"],
  r2Buckets: ["BUCKET"],
});
const miniflare = new Miniflare(options);
after(() => miniflare.dispose());
const url = await miniflare.ready;
const others = await (await miniflare.dispatchFetch(url)).json();

function inWorker(title, request) {
  test(title, { timeout: 120_000 }, async () => {
    const response = await miniflare.dispatchFetch(url, { method: "POST", body: JSON.stringify(request) });
    assert.equal(await response.text(), "ok");
  });
}

describe("D1 and R2", { concurrency: 4 }, () => {
  for (const name of Object.keys({ ...cases, ...groupCases, ...periodCases })) {
    for (const store of name === WAKE_UP ? [] : ["D1", "R2"]) inWorker(`${store}: ${name}`, { store, name });
  }
  for (const name of others) inWorker(name, { name });
});
