// A lock endpoint on another origin than its page.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";

import { build } from "esbuild";
import { http } from "tenure/http";
import { LockManager, memory } from "tenure/memory";
import { lockEndpoint, serveLocks } from "tenure/server";

import { ENDPOINT, NONCE, authorize } from "./behaviour/endpoint.mjs";
import { until } from "./behaviour/helpers.mjs";
import { launch } from "./chromium.mjs";

const PAGE = "https://app.invalid";
const PREFLIGHT = { "Access-Control-Request-Method": "POST", "Access-Control-Request-Headers": "authorization,user" };
const cors = ({ headers }) => ["Origin", "Credentials"].map((name) => headers.get(`Access-Control-Allow-${name}`));

/** Sends an observe, and returns the response with what `onError` heard. */
async function ask(origins, method, given) {
  const heard = [];
  const locks = lockEndpoint(memory(), { authorize, origins, onError: ({ message }) => heard.push(message) });
  const headers = { "Content-Type": "application/json", User: "alice", ...given };
  const body = JSON.stringify({ tenure: 1, id: NONCE, name: "doc", kind: "observe" });
  return Object.assign(await locks(new Request(ENDPOINT, { method, headers, body })), { heard });
}

test("origins are whole, and credentials is a mode of fetch", () => {
  const create = (origins) => lockEndpoint(memory(), { authorize, origins });
  const invalid = ["*", "null", "", "app.invalid", "https://*.invalid", "ws://app.invalid", undefined, null, /app/];
  for (const origin of invalid) assert.throws(() => create([PAGE, origin]), /origins\[1\].*no wildcard/);
  for (const origin of [`${PAGE}/`, `${PAGE}:443`, "https://APP.invalid", "https://user:secret@app.invalid"]) {
    assert.throws(() => create([origin]), { message: `origins[0] is not a whole origin: write "${PAGE}"` });
  }
  for (const origins of [PAGE, true, null]) assert.throws(() => create(origins), /must be an array/);
  create(["http://[::1]:3000", "http://localhost:5173"]);
  assert.throws(() => http(ENDPOINT, { credentials: true }), /credentials must be/);
});

test("a listed origin passes its preflight, and can read errors too", async () => {
  const from = { Origin: PAGE, "Sec-Fetch-Site": "same-site" };
  const preflight = await ask([PAGE], "OPTIONS", { ...from, ...PREFLIGHT, User: "" });
  assert.deepEqual([preflight.status, ...cors(preflight)], [204, PAGE, "true"]);
  assert.equal(preflight.headers.get("Access-Control-Allow-Headers"), "authorization,user");
  const cases = { 200: {}, 403: { User: "" }, 415: { "Content-Type": "text/plain" } };
  for (const [status, headers] of Object.entries(cases)) {
    const response = await ask([PAGE], "POST", { ...from, ...headers });
    assert.deepEqual([response.status, ...cors(response), response.heard], [Number(status), PAGE, "true", []]);
    assert.equal(response.headers.get("Vary"), "Origin");
  }
});

test("any other origin is refused, as all are by default", async () => {
  for (const Origin of ["http://app.invalid", `${PAGE}:8443`, `${PAGE}.invalid`, "https://a.app.invalid", "null"]) {
    for (const method of ["POST", "OPTIONS"]) {
      const response = await ask([PAGE], method, { Origin, ...PREFLIGHT });
      assert.deepEqual([response.status, ...cors(response), response.heard.length], [403, null, null, 1], Origin);
    }
  }
  const response = await ask(undefined, "OPTIONS", { Origin: PAGE, ...PREFLIGHT });
  assert.deepEqual([response.status, ...cors(response), response.heard.length], [405, null, null, 1]);
});

test("a refusal names the header, and only onError gets the values", async () => {
  const proxied = await ask([], "POST", { Origin: PAGE, Host: "upstream:3000" });
  const { message } = await proxied.json();
  assert.match(message, /Origin differs from Host/);
  assert.deepEqual(proxied.heard, [`${message} (Origin: "${PAGE}", Host: "upstream:3000")`]);
  const { heard } = await ask([], "POST", { Origin: "\x1b\x9b".padEnd(9_000, "x"), "Sec-Fetch-Site": "same-site" });
  assert.match(heard[0], /^[ -~]{1,600}Sec-Fetch-Site: "same-site"\)$/);
});

test("Chromium sends its login across origins, and releases at pagehide", { timeout: 240_000 }, async (t) => {
  async function listen(handler) {
    const server = createServer(handler).listen(0, "127.0.0.1");
    await once(server, "listening");
    t.after(() => server.close().closeAllConnections());
    return `http://127.0.0.1:${server.address().port}`;
  }
  const contents = `import { Election, LockManager, http } from "tenure/http";
    globalThis.observe = (url) => new Election(http(url), "doc").leader().catch((error) => error.message);
    globalThis.hold = async (url) => {
      const store = http(url, { credentials: "include", headers: { Authorization: "Bearer key" } });
      const lease = await new LockManager(store).acquire("doc", { ttl: 600_000 });
      addEventListener("pagehide", () => lease.release());
    };`;
  const stdin = { contents, resolveDir: import.meta.dirname };
  const { outputFiles } = await build({ stdin, bundle: true, format: "esm", write: false });
  function page(req, res) {
    if (req.url === "/app.js") return res.setHeader("Content-Type", "text/javascript").end(outputFiles[0].text);
    res.writeHead(200, { "Content-Type": "text/html", "Set-Cookie": "user=alice" });
    return res.end('<script type="module" src="/app.js"></script>');
  }
  const [listed, unlisted, store, heard] = [await listen(page), await listen(page), memory(), []];
  const locks = lockEndpoint(store, {
    authorize: ({ headers }) => headers.get("Authorization") === "Bearer key" && headers.get("Cookie"),
    origins: [listed],
    maxTtl: 600_000,
    onError: ({ message }) => heard.push(message),
  });
  const api = await listen((req, res) => serveLocks(locks, req, res));
  const isFree = () => new LockManager(store).request("doc", { ifAvailable: true }, (lease) => lease !== null);
  const browser = await launch();
  t.after(() => browser.close());

  for (const leave of [(tab) => tab.send("Page.reload"), (tab) => tab.close()]) {
    const tab = await browser.open(listed);
    await until(async () => /not logged in/.test(await tab.call("observe", api)));
    await tab.call("hold", api);
    assert.equal(await isFree(), false);
    await leave(tab);
    await until(isFree, 90);
  }
  const other = await browser.open(unlisted);
  await until(async () => /no answer/.test(await other.call("observe", api)) && heard.length > 0);
  assert.ok(heard[0].endsWith(`(Origin: "${unlisted}", Sec-Fetch-Site: "same-site")`), heard[0]);
});
