// The lock endpoint with Chromium: contention on Redis, the README's example, and the manual's recipes.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request as forward } from "node:http";
import { join } from "node:path";
import { execPath } from "node:process";
import { after, test } from "node:test";

import { build } from "esbuild";
import express from "express";
import { LockManager, RedisFence, memory, redis } from "tenure";
import { breakLock, status } from "tenure/admin";
import { http } from "tenure/http";
import { lockEndpoint } from "tenure/server";

import { deferred, quiet, until } from "./behaviour/helpers.mjs";
import { launch } from "./chromium.mjs";
import { examples } from "./downloads.mjs";
import { command, startRedis } from "./servers.mjs";

const limit = { timeout: 240_000 };
const { serveLocks } = await import(
  `data:text/javascript,${encodeURIComponent(examples("Node's http and Express")[0])}`
);
const [browser, server] = await Promise.all([launch(), startRedis()]);
after(() => browser.close());

async function listen(t, handler) {
  const listener = createServer(handler).listen(0, "127.0.0.1");
  await once(listener, "listening");
  t.after(() => listener.close().closeAllConnections());
  return `http://127.0.0.1:${listener.address().port}`;
}

/** Serves a page that runs `contents`. `/?USER` logs in, and `onPost` gets every POST. */
async function site(t, contents, onPost) {
  const stdin = { contents, resolveDir: import.meta.dirname };
  const { outputFiles } = await build({ stdin, bundle: true, format: "esm", write: false });
  return listen(t, (req, res) => {
    if (req.method === "POST") return onPost(req, res);
    if (req.url === "/app.js") return res.setHeader("Content-Type", "text/javascript").end(outputFiles[0].text);
    if (req.url.startsWith("/?")) res.setHeader("Set-Cookie", `user=${req.url.slice(2)}`);
    res.setHeader("Content-Type", "text/html").end('<main></main><script type="module" src="/app.js"></script>');
  });
}

/** Opens a tab in a browser profile of its own. */
async function open(t, url) {
  const context = await browser.newContext();
  const tab = await browser.open(url, context);
  t.after(() => tab.close().catch(() => {}));
  // A call fails while the page is replaced.
  const poll = (name) => tab.call(name).catch(String);
  return {
    ...tab,
    reaches: (state) => until(async () => (await poll("state")) === state, 90),
    shows: (text) => until(async () => (await poll("(() => document.body.innerText)")).includes(text), 90),
    async freeze() {
      await browser.open("about:blank", context);
      await tab.send("Page.setWebLifecycleState", { state: "frozen" });
    },
    async resume() {
      await tab.send("Page.setWebLifecycleState", { state: "active" });
      await tab.send("Page.bringToFront");
    },
  };
}

test("two users and the command contend through two instances on Redis", limit, async (t) => {
  const sessions = new Set(["user=alice", "user=bob"]);
  const userOf = (cookie) => sessions.has(cookie) && cookie;
  const [tokens, asked] = [[], []];
  function instance() {
    const store = redis(server.url, quiet);
    const locks = lockEndpoint(store, {
      authorize: ({ headers }, name) => name === "doc" && userOf(headers.get("Cookie")),
    });
    async function save({ url, headers }) {
      const token = await locks.verify(userOf(headers.cookie), "doc", url.split("?")[1]);
      await new RedisFence(store, "doc").write(token, "author", headers.cookie);
      tokens.push(token);
    }
    return listen(t, async (req, res) => {
      if (req.url === "/locks") return serveLocks(locks, req, res).then(() => asked.push(req.headers.cookie));
      res
        .writeHead(
          await save(req).then(
            () => 200,
            ({ name }) => (name === "LeaseLostError" ? 409 : 500),
          ),
        )
        .end();
    });
  }
  const instances = [await instance(), await instance()];
  const url = await site(t, 'import "./pages/contender.js";', (req, res) => {
    const next = forward(instances.reverse()[0] + req.url, { method: "POST", headers: req.headers, agent: false });
    next.on("response", (answer) => answer.pipe(res.writeHead(answer.statusCode, answer.headers)));
    req.pipe(next.on("error", () => res.destroy()));
  });
  const [alice, bob] = [await open(t, `${url}/?alice`), await open(t, `${url}/?bob`)];
  async function waits(tab, user, ...ttl) {
    asked.length = 0;
    await tab.call("contend", ...ttl);
    await until(() => asked.filter((cookie) => cookie === `user=${user}`).length >= 3);
    assert.equal(await tab.call("state"), "waiting");
  }
  async function saves(tab) {
    await tab.reaches("holding");
    assert.equal(await tab.call("save"), 200);
  }

  await alice.call("contend");
  await saves(alice);
  // Only a release hands this lease over in time.
  await waits(bob, "bob", 60_000);
  await alice.freeze();
  await saves(bob);
  await alice.resume();
  await alice.reaches("LeaseLostError");
  assert.equal(await alice.call("save"), 409);
  assert.equal(await server.cli("get", "author"), "user=bob");

  const job = command("run", "--store", server.url, "doc", "--", "sh", "-c", "echo $TENURE_TOKEN; read line");
  t.after(() => job.child.kill());
  job.child.stdout.on("data", (text) => tokens.push(BigInt(`${text}`)));
  await until(async () => (await server.cli("pubsub", "channels")) !== "");
  assert.equal(tokens.length, 2);
  await bob.send("Page.reload");
  await until(() => tokens.length === 3);
  await bob.reaches("idle");
  await waits(alice, "alice");
  await waits(bob, "bob");

  sessions.delete("user=bob");
  await bob.reaches("LeaseDeniedError");
  job.child.stdin.end("\n");
  assert.equal(await job.status, 0, job.errors());
  await saves(alice);

  sessions.add("user=bob").delete("user=alice");
  await bob.call("contend");
  await saves(bob);
  await alice.reaches("LeaseLostError");
  assert.equal(tokens.length, 5);
  for (let at = 1; at < tokens.length; at++) assert.ok(tokens[at - 1] < tokens[at], `${tokens}`);
});

test("the README's example shows the editor, hands over, and rejects a stale save", limit, async (t) => {
  const files = ["page.js", "server.mjs"].map((name) => join(import.meta.dirname, "../examples/editing", name));
  assert.deepEqual(
    examples("Alice is editing"),
    files.map((file) => readFileSync(file, "utf8")),
  );
  const child = spawn(execPath, [files[1]], { env: { PORT: "0" }, stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => child.kill());
  const [aliceUrl, bobUrl] = `${await once(child.stdout, "data")}`.match(/http\S+/g);
  const type = (tab, text) =>
    tab.call(
      '((text) => { document.querySelector("textarea").value = text; document.querySelector("button").click(); })',
      text,
    );

  const alice = await open(t, aliceUrl);
  await alice.shows("It is your turn");
  const bob = await open(t, bobUrl);
  await bob.shows("Alice is editing this document");
  await alice.freeze();
  await bob.shows("It is your turn");
  await type(bob, "from Bob");
  await bob.shows("Saved");
  await alice.resume();
  await alice.shows("You cannot edit now");
  await alice.shows("Bob is editing this document");
  await type(alice, "from Alice");
  await alice.shows("Not saved: you are no longer the editor");

  await alice.send("Page.reload");
  await alice.shows("Waiting for your turn");
  await bob.close();
  await alice.shows("It is your turn");
  assert.equal(await alice.call('(() => document.querySelector("textarea").value)'), "from Bob");
});

test("the React hook follows its name, a loss, a refusal and unmounting", limit, async (t) => {
  const app = `${examples("A React hook")[0]}
    import { StrictMode, createElement } from "react";
    import { createRoot } from "react-dom/client";
    import { http } from "tenure/http";
    const [store, root] = [http("/locks"), createRoot(document.querySelector("main"))];
    function Document({ name }) {
      const { lease, editor, error } = useEditor(store, name);
      globalThis.wrongLease ||= Boolean(lease) && lease.name !== name;
      return error ? error.message : name + ": " + editor + (lease ? " (you)" : " (read-only)");
    }
    globalThis.render = (name) => root.render(createElement(StrictMode, {}, name && createElement(Document, { name })));
    render("one");`;
  const store = redis(server.url, quiet);
  const userOf = (cookie) => ({ id: cookie, value: cookie.slice("user=".length) });
  const locks = lockEndpoint(store, {
    authorize: ({ headers }, name) => name !== "secret" && userOf(headers.get("Cookie")),
  });
  const url = await site(t, app, (req, res) => serveLocks(locks, req, res));
  const tokenOf = async (name) => (await status(store, name)).holders[0]?.token;

  const alice = await open(t, `${url}/?alice`);
  await alice.shows("one: alice (you)");
  const bob = await open(t, `${url}/?bob`);
  await bob.shows("one: alice (read-only)");
  await alice.call("render", "two");
  await alice.shows("two: alice (you)");
  await bob.shows("one: bob (you)");
  assert.equal(await alice.call("(() => wrongLease)"), false);
  const broken = await tokenOf("two");
  await breakLock(store, "two", broken);
  await until(async () => (await tokenOf("two")) > broken);
  await alice.call("render", "secret");
  await alice.shows("may not use this lock");
  await bob.call("render", null);
  await until(async () => !(await tokenOf("one")));
});

test("the recipe for Express works with and without a body parser", limit, async (t) => {
  const locks = lockEndpoint(memory(), { authorize: () => "alice" });
  for (const app of [express(), express().use(express.json())]) {
    const url = `${await listen(
      t,
      app.post("/locks", (req, res) => serveLocks(locks, req, res)),
    )}/locks`;
    const init = { method: "POST", headers: { "Content-Type": "application/json" } };
    assert.equal((await fetch(url, { ...init, body: JSON.stringify(["x".repeat(40_000)]) })).status, 413);
    assert.equal(await new LockManager(http(url)).request("doc", () => "held"), "held");
  }
});

test("the recipe for Node survives a client that has disconnected", limit, async (t) => {
  const locks = lockEndpoint(memory(), { authorize: () => "alice" });
  const served = deferred();
  const url = await listen(t, (req, res) => {
    req.on("close", () => served.resolve(serveLocks(locks, req, res)));
    client.destroy();
  });
  const client = forward(url, { method: "POST" }).on("error", () => {});
  client.write("{");
  await assert.doesNotReject(served.promise);
});
