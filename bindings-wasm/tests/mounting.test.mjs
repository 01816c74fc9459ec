// `serveLocks` on real servers.
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import { test } from "node:test";
import { gzipSync } from "node:zlib";

import express from "express";
import fastify from "fastify";
import { memory } from "tenure/memory";
import { lockEndpoint, serveLocks } from "tenure/server";

import { NONCE } from "./behaviour/endpoint.mjs";
import { deferred } from "./behaviour/helpers.mjs";

const limit = { timeout: 60_000 };
const PAGE = "https://app.invalid";
const ACQUIRE = JSON.stringify({ tenure: 1, id: NONCE, name: "é", kind: "acquire", nonce: NONCE, ttl: 30_000 });
const padded = (bytes) => ACQUIRE + " ".repeat(bytes - Buffer.byteLength(ACQUIRE));

function inExpress(...middleware) {
  const router = (route) => express.Router().all("/locks", ...middleware, route);
  return (route) => http.createServer(express().set("trust proxy", true).use("/:tenant", router(route)));
}

function inFastify(options, prepare = (app) => app) {
  return async (route) => (await prepare(fastify(options)).all("/:tenant/locks", route).ready()).server;
}

const servers = {
  http: http.createServer,
  http2: http2.createServer,
  Express: inExpress(),
  "express.json": inExpress(express.json({ verify: (req, _, bytes) => (req.raw = bytes) })),
  "express.raw": inExpress(express.raw({ type: "*/*" })),
  "express.text": inExpress(express.text({ type: "*/*" })),
  "express.urlencoded": inExpress(express.urlencoded()),
  Fastify: inFastify(),
  "Fastify on http2": inFastify({ http2: true }),
};

/** Starts a server. `seen` has the requests that reached `authorize`, and `errors` what reached `onError`. */
async function mount(t, create, serve = serveLocks) {
  const [seen, errors] = [[], []];
  const locks = lockEndpoint(memory(), {
    authorize: (request) => seen.push(request) && "alice",
    origins: [PAGE],
    onError: (error) => errors.push(error),
  });
  const server = await create((req, res) => serve(locks, req, res));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${server.address().port}`;
  const session = server instanceof http.Server ? undefined : http2.connect(url);
  t.after(() => {
    session?.destroy();
    server.close();
    server.closeAllConnections?.();
  });
  function open({ method = "POST", path = "/acme/locks", ...given } = {}) {
    const headers = { ...(method === "POST" && { "content-type": "application/json" }), ...given };
    const request = session?.request({ ":method": method, ":path": path, ...headers });
    return (request ?? http.request(url, { method, path, headers })).on("error", () => {});
  }
  async function ask(body, options) {
    const request = open(options);
    const [head] = await once(request.end(body), "response");
    if (session) return { status: head[":status"], headers: head, body: await text(request) };
    return { status: head.statusCode, headers: head.headers, body: await text(head) };
  }
  return { url, seen, errors, open, ask };
}

for (const [title, create] of Object.entries(servers)) {
  test(`${title}: a request arrives with its URL and headers`, limit, async (t) => {
    const { url, seen, ask } = await mount(t, create);
    const { body, headers } = await ask(ACQUIRE, { path: "/acme/locks?to=/../a", cookie: "user=alice", origin: url });
    assert.deepEqual([JSON.parse(body).kind, headers["cache-control"]], ["granted", "no-store"]);
    assert.notEqual(headers.connection, "close");
    assert.deepEqual([seen[0].url, seen[0].headers.get("Cookie")], [`${url}/acme/locks?to=/../a`, "user=alice"]);
    const preflight = await ask(undefined, {
      method: "OPTIONS",
      origin: PAGE,
      "access-control-request-method": "POST",
    });
    assert.deepEqual([preflight.status, preflight.headers["access-control-allow-origin"]], [204, PAGE]);
    for (const method of ["GET", "TRACE"]) assert.equal((await ask(undefined, { method })).status, 405);
    assert.equal((await ask("a=b", { "content-type": "application/x-www-form-urlencoded" })).status, 415);
  });

  test(`${title}: the size limit holds`, limit, async (t) => {
    const { seen, ask } = await mount(t, create);
    const warned = t.mock.method(process, "emitWarning", () => {});
    const { status, headers } = await ask(padded(32_769), { "content-length": 32_769, origin: PAGE });
    assert.deepEqual([status, headers["access-control-allow-origin"]], [413, PAGE]);
    assert.equal(warned.mock.callCount(), 0, "Node warns of a header that HTTP/2 forbids");
    const noLength = title.includes("http2") ? {} : { "transfer-encoding": "chunked" };
    assert.equal((await ask(JSON.stringify(["é".repeat(17_000)]), noLength)).status, 413);
    const compressed = await ask(gzipSync(padded(40_000)), { "content-encoding": "gzip" });
    assert.equal(compressed.status, /json|raw|text/.test(title) ? 413 : 400);
    assert.equal(seen.length, 0);
    assert.equal((await ask(padded(32_768), { "content-length": 32_768 })).status, 200);
    assert.equal((await ask(ACQUIRE, noLength)).status, 200);
  });

  test(`${title}: a client that has disconnected is no error`, limit, async (t) => {
    const [logged, served] = [t.mock.method(console, "error"), deferred()];
    const { open, errors } = await mount(t, create, (locks, req, res) => {
      (res.raw ?? res).on("close", () => served.resolve(setImmediate().then(() => serveLocks(locks, req, res))));
      client.destroy();
    });
    const client = open().end(ACQUIRE);
    await served.promise;
    assert.deepEqual([errors, logged.mock.callCount()], [[], 0]);
  });
}

for (const title of ["http", "http2"]) {
  test(`${title}: a body that is cut off is not executed`, limit, async (t) => {
    const served = deferred();
    const { open, seen, errors } = await mount(t, servers[title], (...call) => {
      served.resolve(serveLocks(...call));
      client.destroy();
    });
    const client = open({ "content-length": 1_000 });
    client.write(ACQUIRE);
    await served.promise;
    assert.deepEqual([seen, errors], [[], []]);
  });

  test(`${title}: an oversized upload is answered early, and does not stay open`, limit, async (t) => {
    const closed = deferred();
    const { open } = await mount(t, servers[title], (locks, req, res) => {
      (req.stream ?? req.socket).on("close", closed.resolve);
      return serveLocks(locks, req, res);
    });
    const client = open();
    client.write(padded(60_000));
    const [head] = await once(client, "response");
    const [body] = await once(title === "http" ? head : client, "data");
    assert.equal(JSON.parse(body).code, "too_large");
    if (title === "http") assert.equal(head.headers.connection, "close");
    client.end(padded(1_000_000));
    await closed.promise;
  });
}

for (const title of ["http2", "Fastify on http2"]) {
  test(`${title}: an upload without end is stopped, and still gets its response`, limit, async (t) => {
    // Fastify's own parser would refuse the body first. The hook delays the response.
    const withoutParser = (app) => {
      app.addHook("onSend", () => setImmediate());
      app.removeAllContentTypeParsers();
      return app.addContentTypeParser("*", (_request, _body, done) => done(null));
    };
    const create = title === "http2" ? servers.http2 : inFastify({ http2: true }, withoutParser);
    const { open, ask } = await mount(t, create);
    const chunk = Buffer.alloc(2 ** 16, " ");
    const mostChunks = 1_000;

    const client = open();
    let response = "";
    client.on("data", (part) => (response += part));
    const ended = once(client, "end");
    let sent = 0;
    while (!client.closed && sent < mostChunks) {
      await new Promise((resolve) => client.write(chunk, resolve));
      sent++;
    }

    assert.ok(sent < mostChunks, "the server has read everything");
    await ended;
    assert.equal(JSON.parse(response).code, "too_large");
    assert.equal((await ask(ACQUIRE)).status, 200);
  });
}

test("neither the host nor the path changes the rest of the URL", limit, async (t) => {
  const { url, seen, ask } = await mount(t, servers.http);
  const hosts = ["a.invalid/other?", "a.invalid#", "b@a.invalid", "a.invalid\\b", "a.invalid:x"];
  for (const host of hosts) assert.equal((await ask(ACQUIRE, { host })).status, 400, host);
  for (const path of ["/a/../b", "/a/%2E./b", "/a\\b", "*"])
    assert.equal((await ask(ACQUIRE, { path })).status, 400, path);
  for (const path of ["//a.invalid/locks", "http://a.invalid/locks"]) await ask(ACQUIRE, { path });
  assert.deepEqual(
    seen.map((request) => request.url),
    [`${url}//a.invalid/locks`, `${url}/locks`],
  );
});

test("a forwarded scheme counts only if the framework trusts the proxy", limit, async (t) => {
  for (const [title, scheme] of Object.entries({ http: "http:", Fastify: "http:", Express: "https:" })) {
    const { seen, ask } = await mount(t, servers[title]);
    await ask(ACQUIRE, { "x-forwarded-proto": "https" });
    assert.equal(new URL(seen[0].url).protocol, scheme);
  }
});

test("the session and headers of middleware and plugins survive", limit, async (t) => {
  function login(req, res, next) {
    req.session = { user: "alice" };
    res.header("Vary", "Cookie").header("Set-Cookie", ["a=1", "b=2"]);
    next();
  }
  const onSend = t.mock.fn(async () => setImmediate());
  const plugins = (app) => app.addHook("onRequest", login).addHook("onSend", onSend);
  for (const create of [inExpress(login), inFastify({}, plugins)]) {
    const { ask } = await mount(t, create, (_, req, res) =>
      serveLocks(lockEndpoint(memory(), { authorize: () => req.session.user, origins: [PAGE] }), req, res),
    );
    const { status, headers } = await ask(ACQUIRE);
    assert.deepEqual([status, headers.vary, headers["set-cookie"]], [200, "Origin, Cookie", ["a=1", "b=2"]]);
  }
  assert.equal(onSend.mock.callCount(), 1);
});

test("mistakes in mounting are reported", limit, async (t) => {
  await assert.rejects(
    serveLocks(() => {}, new Request(PAGE)),
    /takes a lock endpoint/,
  );

  const unwrapped = await mount(t, servers.Fastify, (locks, req, res) => serveLocks(locks, req.raw, res.raw));
  assert.equal((await unwrapped.ask(ACQUIRE)).status, 400);
  assert.match(unwrapped.errors[0].message, /the framework's own request/);

  const [logged, error] = [t.mock.method(console, "error", () => {}), new Error("broken")];
  const failing = await mount(t, servers.http, (_, req, res) => serveLocks(() => Promise.reject(error), req, res));
  assert.equal((await failing.ask(ACQUIRE)).status, 500);
  assert.equal(logged.mock.calls[0].arguments[1], error);
});
