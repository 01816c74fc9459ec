// Vercel's edge runtime, which compiles no WebAssembly and gets its modules from another realm.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";
import { runInNewContext } from "node:vm";

import { EdgeRuntime } from "edge-runtime";
import { build } from "esbuild";
import { LockManager, fromFunction, memory } from "tenure";

import { startEtcd } from "./servers.mjs";

const { exports } = JSON.parse(readFileSync(new URL("node_modules/tenure/package.json", import.meta.url)));
const entries = Object.keys(exports).filter((path) => !/slim|testing|\.wasm/.test(path));

/** Returns the script, and the specifiers and files of the modules that it expects in `MODULES`. */
async function bundle(contents, conditions = ["edge-light"]) {
  const modules = [];
  function setup(plugin) {
    plugin.onResolve({ filter: /\.wasm(\?module)?$/ }, ({ path, resolveDir }) => {
      const file = createRequire(`${resolveDir}/`).resolve(path.split("?")[0]);
      return { path: `${modules.push({ specifier: path, file }) - 1}`, namespace: "wasm" };
    });
    plugin.onLoad({ filter: /./, namespace: "wasm" }, ({ path }) => ({ contents: `export default MODULES[${path}]` }));
  }
  const stdin = { contents, resolveDir: import.meta.dirname };
  const plugins = [{ name: "wasm", setup }];
  const { outputFiles } = await build({ stdin, bundle: true, write: false, conditions, plugins });
  return { script: outputFiles[0].text, modules };
}

/** Runs `program` in the edge runtime, and returns its global `result`. */
async function evaluate(program) {
  const { script, modules } = await bundle(program);
  const MODULES = modules.map(({ file }) => new WebAssembly.Module(readFileSync(file)));
  const extend = (context) => Object.assign(context, { MODULES });
  const runtime = new EdgeRuntime({ codeGeneration: { strings: false, wasm: false }, extend });
  return runtime.evaluate(`${script}; result`);
}

for (const entry of entries.map((path) => path.replace(".", "tenure"))) {
  test(`${entry} imports its modules with ?module, unless the bundle is also for workerd`, async () => {
    const vercel = await bundle(`export * from "${entry}"`);
    const cloudflare = await bundle(`export * from "${entry}"`, ["edge-light", "workerd"]);
    assert.deepEqual(
      vercel.modules.map(({ specifier }) => specifier).toSorted(),
      cloudflare.modules.map(({ specifier }) => `${specifier}?module`).toSorted(),
    );
    assert.equal(/new WebAssembly\.Module|WebAssembly\.(compile|instantiate)/.exec(vercel.script)?.[0], undefined);
  });
}

for (const [entry, prepare] of Object.entries({
  tenure: "",
  "tenure/memory": "",
  "tenure/slim": 'import compiled from "tenure/tenure.wasm"; tenure.init(compiled);',
})) {
  test(`${entry} takes a lock in the edge runtime`, async () => {
    const program = `import * as tenure from "${entry}"; ${prepare}
      globalThis.result = new tenure.LockManager(tenure.memory()).request("job", () => "held");`;
    assert.equal(await evaluate(program), "held");
  });
}

test("an etcd cluster works in the edge runtime, which has no AbortSignal.any", { timeout: 120_000 }, async () => {
  const { host } = await startEtcd();
  const program = `import { LockManager } from "tenure";
    const locks = new LockManager("etcd://${host},${host}", { onWarning() {} });
    globalThis.result = locks.request("job", { ifAvailable: true }, (lease) => lease.name);`;
  assert.equal(await evaluate(program), "job");
});

test("dates and errors from another realm are recognised", async () => {
  const [date, error] = runInNewContext("[new Date(), new TypeError('offline')]");
  const locks = new LockManager(memory());
  await assert.rejects(locks.request(date, Boolean), /name must be a string/);
  assert.equal(await locks.request("job", { oncePer: 3_600_000, due: date }, Boolean), true);

  const stop = new AbortController();
  const failing = new LockManager(fromFunction(() => Promise.reject(error)));
  const waiting = failing.acquire("job", { signal: stop.signal, onError: (reported) => stop.abort(reported) });
  await assert.rejects(waiting, (reason) => reason === error);
  await failing.close();
});
