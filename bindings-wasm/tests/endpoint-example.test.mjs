// The server and the page of docs/stores/http.md, as printed.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { serve } from "@hono/node-server";
import { build } from "esbuild";
import { LockManager, http } from "tenure/http";

import { deferred } from "./behaviour/helpers.mjs";
import { launch } from "./chromium.mjs";

const limit = { timeout: 120_000 };
const manual = readFileSync(new URL("../../docs/stores/http.md", import.meta.url), "utf8");
const section = manual.split("\n## ").find((text) => text.startsWith("A lock and a fenced save"));
const [SERVER, PAGE] = Array.from(section.matchAll(/^```js\n(.*?)^```/gms), ([, code]) => code);

const toModuleUrl = (code) => `data:text/javascript,${encodeURIComponent(code)}`;

/** The user is Alice, unless a header names another. A guest is not logged in. */
const LOGIN = toModuleUrl(`export async function userOf({ headers }) {
  const user = headers.get("User") ?? "alice";
  return user === "guest" ? null : user;
}`);

/** The real endpoint, whose next `verify` awaits `pauses.shift()()` after its check, as in a paused server. */
const PAUSING_ENDPOINT = toModuleUrl(`import * as real from "${import.meta.resolve("tenure/server")}";
export const pauses = [];
export function lockEndpoint(...settings) {
  const locks = real.lockEndpoint(...settings);
  const { verify } = locks;
  locks.verify = async (...claim) => {
    const token = await verify(...claim);
    await pauses.shift()?.();
    return token;
  };
  return locks;
}`);
const { pauses } = await import(PAUSING_ENDPOINT);

/** Serves a new instance of the example, and returns its URL. Only its imports are rewritten, since it is in no file. */
async function start(t) {
  const standIns = { "./login.js": LOGIN, "tenure/server": PAUSING_ENDPOINT };
  const code = SERVER.replaceAll(/from "(.*)"/g, (_, name) => `from "${standIns[name] ?? import.meta.resolve(name)}"`);
  const { app } = await import(toModuleUrl(`${code} // ${t.name}`));

  const stdin = { contents: PAGE, resolveDir: import.meta.dirname };
  const { outputFiles } = await build({ stdin, bundle: true, format: "esm", write: false });
  app.get("/", (c) => c.html("<!doctype html>"));
  app.get("/app.js", (c) => c.body(outputFiles[0].text, 200, { "Content-Type": "text/javascript" }));

  const server = serve({ fetch: app.fetch, hostname: "127.0.0.1", port: 0, overrideGlobalObjects: false });
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${server.address().port}`;
}

function post(url, user, fields) {
  return fetch(`${url}/note`, { method: "POST", headers: { User: user }, body: JSON.stringify(fields) });
}

/** Takes a lock as `user`, if it is free. `save` resolves to the status, and still sends the proof after the release. */
async function hold(t, url, user, name = "lock:note") {
  const store = http(`${url}/locks`, { headers: { User: user } });
  t.after(() => store.close());
  const lease = await new LockManager(store).acquire(name, { ifAvailable: true });
  assert.ok(lease, "the lock is taken");

  const proof = store.proof(lease);
  return {
    proof,
    load: async () => (await post(url, user, { proof })).text(),
    save: async (number, text) => (await post(url, user, { proof, number, text })).status,
    release: () => lease.release(),
  };
}

test("the page changes the note, and releases the lock", limit, async (t) => {
  const url = await start(t);
  const browser = await launch();
  t.after(() => browser.close());
  const page = await browser.open(url);
  await page.call(`(async () => void (await import("/app.js")))`);

  const bob = await hold(t, url, "bob");
  assert.equal(await bob.load(), "Hello!");
  await bob.release();
});

test("the server rejects an overtaken save, another user's proof, and a save after the release", limit, async (t) => {
  const url = await start(t);
  const alice = await hold(t, url, "alice");
  assert.equal(await alice.save(2, "newer"), 204);
  assert.equal(await alice.load(), "newer");
  assert.equal(await alice.save(1, "older"), 409);

  for (const user of ["bob", "guest"]) {
    const response = await post(url, user, { proof: alice.proof, number: 3, text: "not theirs" });
    assert.equal(response.status, 409, user);
  }
  assert.equal(await alice.load(), "newer");

  await alice.release();
  assert.equal(await alice.save(4, "late"), 409);
});

test("the fence rejects a save that was verified before the next holder's load", limit, async (t) => {
  const url = await start(t);
  const alice = await hold(t, url, "alice");
  const verified = deferred();
  const resumed = deferred();
  pauses.push(() => {
    verified.resolve();
    return resumed.promise;
  });
  const lateSave = alice.save(1, "late");
  await verified.promise;
  await alice.release();

  const bob = await hold(t, url, "bob");
  assert.equal(await bob.load(), "Hello");
  resumed.resolve();
  assert.equal(await lateSave, 409);
  assert.equal(await bob.load(), "Hello");
  await bob.release();
});

test("the endpoint refuses a guest, and any other name", limit, async (t) => {
  const url = await start(t);
  await assert.rejects(hold(t, url, "guest"), /may not use this lock/);
  await assert.rejects(hold(t, url, "alice", "lock:other"), /may not use this lock/);
});
