// Chromium: a window, each kind of worker, two tabs, and one that is frozen.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { env, execPath } from "node:process";
import { after, before, test } from "node:test";
import { fileURLToPath } from "node:url";

import { build } from "esbuild";
import { LockManager, redis } from "tenure";

import { launch } from "./chromium.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";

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
    response.setHeader("Content-Type", request.url === "/" ? "text/html" : "text/javascript");
    response.end(request.url === "/number" ? number : files.get(request.url));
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
