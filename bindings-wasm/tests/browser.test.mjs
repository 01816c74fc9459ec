// Chromium: a window, each kind of worker, two tabs, and one that is frozen.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer, request as httpRequest } from "node:http";
import { env, execPath } from "node:process";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";

import { build } from "esbuild";
import { LockManager, azureBlob, etcd, redis } from "tenure";

import { azurite } from "./azurite.mjs";
import { quiet, sleep } from "./behaviour/helpers.mjs";
import { launch } from "./chromium.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { startRedis } from "./servers.mjs";

const patience = { timeout: 120_000 };
const store = { url: await bridge(Number(env.TENURE_REDIS)), token: TOKEN };
let browser;
let origin;
let number = "0";

before(async () => {
  const { outputFiles } = await build({
    entryPoints: ["page", "worker"].map((name) => fileURLToPath(new URL(`pages/${name}.js`, import.meta.url))),
    bundle: true,
    format: "esm",
    outdir: "/",
    write: false,
  });
  const files = new Map(outputFiles.map(({ path, contents }) => [path, contents]));
  files.set("/", '<!doctype html><title>Tenure</title><script type="module" src="/page.js"></script>');
  const server = createServer(async (request, response) => {
    if (request.method === "PUT") number = String(Buffer.concat(await request.toArray()));
    const [path, policy] = request.url.split("?");
    if (policy) response.setHeader("Content-Security-Policy", decodeURIComponent(policy));
    response.setHeader("Content-Type", path === "/" ? "text/html" : "text/javascript");
    response.end(path === "/number" ? number : files.get(path));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  server.unref();
  origin = `http://127.0.0.1:${server.address().port}`;
  browser = await launch();
}, patience);

after(() => browser?.close());

test("a window and every kind of worker take a lock", patience, async () => {
  const page = await browser.open(origin);
  const tokens = [await page.call("inWindow", store, "anywhere")];
  for (const kind of ["dedicated", "shared", "service"]) {
    tokens.push(await page.call("inWorker", kind, store, "anywhere"));
  }
  const numbers = tokens.map(BigInt);
  assert.ok(
    numbers.every((token, at) => at === 0 || token > numbers[at - 1]),
    `${tokens}`,
  );
  await page.close();
});

test("Tenure and the browser's own navigator.locks pass the same cases", patience, async () => {
  const page = await browser.open(origin);
  assert.deepEqual(await page.call("webLocks", true), []);
  assert.deepEqual(await page.call("webLocks", false), []);
  await page.close();
});

test("a content security policy that forbids WebAssembly is named, with the remedy", patience, async () => {
  const strict = await browser.open(`${origin}/?script-src 'self'`);
  await assert.rejects(strict.call("inWindow", store, "policy"), /content security policy .* add 'wasm-unsafe-eval'/);
  const allowing = await browser.open(`${origin}/?script-src 'self' 'wasm-unsafe-eval'`);
  assert.match(await allowing.call("inWindow", store, "policy"), /^\d+$/);
  await Promise.all([strict.close(), allowing.close()]);
});

test("two tabs and a Rust client lose no update", patience, async () => {
  const tabs = [await browser.open(origin), await browser.open(origin)];
  const counting = tabs.map((tab) => tab.call("count", store));
  const add = `fetch("${origin}/number")
    .then((read) => read.text())
    .then((number) => fetch("${origin}/number", { method: "PUT", body: String(Number(number) + 1) }))`;
  const args = ["run", "--store", `redis://127.0.0.1:${env.TENURE_REDIS}`, "number", "--", execPath, "--eval", add];
  for (let times = 5; times > 0; times--) {
    const [status] = await once(spawn(env.TENURE_PROGRAM, args, { stdio: "inherit" }), "exit");
    assert.equal(status, 0);
  }
  await Promise.all(tabs.map((tab) => tab.call("stopCounting")));
  const [one, other] = await Promise.all(counting);
  assert.ok(one > 0 && other > 0, `${one} and ${other}`);
  assert.equal(Number(number), 5 + one + other);
  await Promise.all(tabs.map((tab) => tab.close()));
});

test("a tab that was frozen sees its loss before it can write", patience, async () => {
  const page = await browser.open(origin);
  assert.match(await page.call("hold", store, "frozen"), /^written with /);
  const other = await browser.open("about:blank");
  await page.send("Page.setWebLifecycleState", { state: "frozen" });
  // The lease ends at the store, since nobody renews it.
  const lease = await new LockManager(redis(store.url, store)).acquire("frozen");
  await page.send("Page.setWebLifecycleState", { state: "active" });
  assert.equal(await page.call("write"), "LeaseLostError: expired");
  assert.deepEqual(await page.call("woken"), [true]);
  await lease.release();
  await Promise.all([page.close(), other.close()]);
});

/** Passes requests on to `address` after a delay, so that a page is gone before it gets a response. */
async function distant(t, address) {
  const target = new URL(address);
  const allowed = ["Origin", "Methods", "Headers"].map((what) => [`Access-Control-Allow-${what}`, "*"]);
  const cors = Object.fromEntries([...allowed, ["Access-Control-Expose-Headers", "*"], ["Access-Control-Max-Age", 0]]);
  const proxy = createServer(async (request, response) => {
    await sleep(100);
    const { method, headers, url: path } = request;
    if (method === "OPTIONS") return response.writeHead(204, cors).end();
    const answered = (answer) => {
      for (const [name, value] of [...Object.entries(answer.headers), ...Object.entries(cors)]) {
        response.setHeader(name, value);
      }
      answer.pipe(response.writeHead(answer.statusCode));
    };
    const passed = httpRequest({ host: target.hostname, port: target.port, method, path, headers }, answered);
    request.pipe(passed.on("error", () => response.destroy()));
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  t.after(() => proxy.close().closeAllConnections());
  return address.replace(target.host, `127.0.0.1:${proxy.address().port}`);
}

test("a page's own release arrives although the page is reloaded", patience, async (t) => {
  const [server, azure] = await Promise.all([startRedis(), azurite()]);
  t.after(azure.stop);
  const addresses = [
    [redis, await bridge(server.port), { token: TOKEN }],
    [etcd, `http://127.0.0.1:${env.TENURE_ETCD}`],
    [azureBlob, azure.container],
  ];
  const check = async ([open, address, options], when) => {
    const page = await browser.open(origin);
    const seen = { url: await distant(t, address), ...options };
    const names = await page.call("releaseAndReload", open.name, seen, `reload ${when}`, when);
    const locks = new LockManager(open(address, { ...options, ...quiet }), { ttl: 60_000 });
    // Without the release, they would be free after 60 s.
    await locks.requestAll(names, { signal: AbortSignal.timeout(40_000) }, () => {});
    await page.close();
  };
  for (const when of ["pagehide", "beforeunload"]) {
    await server.cli("script", "flush");
    await Promise.all(addresses.map((address) => check(address, when)));
  }
});
