// The examples of `tenure-lite`, in workerd and Chromium. `cargo xtask long lite` builds them and runs this file.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:http";
import { join } from "node:path";
import { env, execPath } from "node:process";
import { json } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";

import { sleep, until } from "./behaviour/helpers.mjs";
import { launch } from "./chromium.mjs";
import { linkTo } from "./link.mjs";
import { command, startRedis } from "./servers.mjs";

const NAME = "lock:doc:1";
const TTL = 12_000;
const limit = { timeout: 300_000 };
const DURABLE = { appendonly: "yes", appendfsync: "always" };

/** Starts an example's server until the test ends, and resolves to its URL. */
async function serve(t, example, variables) {
  const script = join(import.meta.dirname, "../examples/rust", example, "server.mjs");
  const child = spawn(execPath, [script], {
    env: { ...env, PORT: "0", ...variables },
    stdio: ["ignore", "pipe", "inherit"],
  });
  const exited = once(child, "exit");
  t.after(() => (child.kill(), exited));
  const [line] = await Promise.race([once(child.stdout, "data"), exited]);
  assert.match(`${line}`, /http:/, `the ${example}'s server did not start`);
  return new URL(`${line}`.match(/http:\S+/)[0]);
}

/** Starts the page's server on `redis`, and resolves to a link to it. */
const siteOn = async (t, redis) => linkTo(t, (await serve(t, "page", { REDIS_URL: redis.url })).port);

/** Takes the lock with `tenure run`. `release` resolves to a time at which it was still held. */
async function commandHolds(t, redis) {
  const { child, status } = command("run", "--store", redis.url, NAME, "-c", "echo $TENURE_TOKEN; cat");
  t.after(() => child.kill());
  const token = Number(await once(child.stdout, "data"));
  async function release() {
    const time = Date.now();
    child.stdin.end();
    assert.equal(await status, 0);
    return time;
  }
  return { token, release };
}

async function commandIsExcluded(redis) {
  const status = await command("run", "--store", redis.url, "-n", "-E", "42", NAME, "true").status;
  assert.ok(status === 0 || status === 42, `tenure run exited with ${status}`);
  return status === 42;
}

const isHeld = async (redis) => (await redis.cli("exists", NAME)) === "1";

/** Waits until the lock is free, and checks that it has not just expired. */
async function assertIsReleased(redis) {
  await until(async () => !(await isHeld(redis)));
  assert.match(await redis.cli("info", "stats"), /^expired_keys:0\b/m);
}

/** Silences the link, and resolves to the time at which Redis frees the lock. */
async function cut(link, redis) {
  link.holding = true;
  link.forget();
  // A renewal may already have passed the link.
  let expiry = 0;
  while (await isHeld(redis)) {
    expiry = Math.max(expiry, Number(await redis.cli("pexpiretime", NAME)));
    await sleep(500);
  }
  return expiry;
}

async function job(worker, route, seconds) {
  const text = await (await fetch(`${worker}${route}/${seconds}`)).text();
  const [, token, start, outcome, end] =
    text.match(/^token (\d+): started at (\d+), (\w+) at (\d+)/) ?? assert.fail(text);
  return { token: Number(token), start: Number(start), outcome, end: Number(end) };
}

async function assertJobsTakeTurns(jobs) {
  const byToken = (await Promise.all(jobs)).toSorted((a, b) => a.token - b.token);
  for (const [index, { token, start, outcome }] of byToken.entries()) {
    const previous = byToken[index - 1];
    assert.equal(outcome, "finished");
    assert.ok(!previous || (token > previous.token && start >= previous.end), JSON.stringify(byToken));
  }
}

describe("the Worker", { concurrency: true }, () => {
  for (const route of ["redis", "url"]) {
    async function start(t) {
      const redis = await startRedis(DURABLE);
      const link = await (route === "redis" ? linkTo(t, redis.port) : siteOn(t, redis));
      const variables = { REDIS_HOST: "127.0.0.1", REDIS_PORT: link.port, ENDPOINT_URL: `http://${link.host}/locks` };
      return { redis, link, worker: await serve(t, "worker", variables) };
    }

    test(`/${route}: concurrent requests wait for tenure run, and take turns`, limit, async (t) => {
      const { redis, worker } = await start(t);
      const holder = await commandHolds(t, redis);
      const jobs = Array.from({ length: 6 }, () => job(worker, route, 1));
      await sleep(3_000);
      const released = await holder.release();
      await assertJobsTakeTurns([{ token: holder.token, outcome: "finished", end: released }, ...jobs]);
      assert.equal(await commandIsExcluded(redis), false);
    });

    test(`/${route}: a job excludes tenure run beyond a TTL, and stops in time when cut off`, limit, async (t) => {
      const { redis, link, worker } = await start(t);
      const running = job(worker, route, 600);
      await until(() => isHeld(redis));
      await sleep(TTL + 1_000);
      assert.ok(await commandIsExcluded(redis));
      const cutAt = Date.now();
      const [expiry, { outcome, end }] = await Promise.all([cut(link, redis), running]);
      assert.equal(outcome, "stopped");
      assert.ok(cutAt < end && end < expiry, `cut at ${cutAt}, stopped at ${end}, expired at ${expiry}`);
    });
  }

  test("/binding: jobs take turns on a Durable Object, also beyond a TTL", limit, async (t) => {
    const worker = await serve(t, "worker");
    await assertJobsTakeTurns([15, 1, 1, 1, 1].map((seconds) => job(worker, "binding", seconds)));
  });

  test("/client: a call that the request drops releases its lock after the response", limit, async (t) => {
    const redis = await startRedis(DURABLE);
    const site = await siteOn(t, redis);
    const worker = await serve(t, "worker", { ENDPOINT_URL: `http://${site.host}/locks` });
    assert.equal((await job(worker, "client", 0)).outcome, "finished");

    const response = fetch(`${worker}client/600`);
    await until(() => isHeld(redis));
    assert.match(await (await response).text(), /^abandoned/);
    await assertIsReleased(redis);
  });

  test("/url: a relative URL or one with a password is refused", limit, async (t) => {
    const { host } = await serve(t, "page", { REDIS_URL: "" });
    for (const ENDPOINT_URL of ["/locks?secret", `http://user:secret@${host}/locks`]) {
      const text = await (await fetch(`${await serve(t, "worker", { ENDPOINT_URL })}url/0`)).text();
      assert.match(text, /URL must start with/);
      assert.doesNotMatch(text, /secret/);
    }
  });
});

describe("the page", { concurrency: true }, () => {
  let browser;
  before(async () => (browser = await launch()));
  after(() => browser.close());

  /** Opens the page. Resolves to a function that runs `code(elements, ...args)` in it. */
  async function open(t, host) {
    const tab = await browser.open(`http://${host}/`, await browser.newContext());
    t.after(() => tab.close());
    const elements = `Object.fromEntries([...document.querySelectorAll("*")].reverse().map((it) => [it.localName, it]))`;
    return (code, ...args) => tab.call(`(${code}).bind(null, ${elements})`, ...args);
  }

  const isEditable = ({ textarea }) => !textarea.readOnly;

  async function resultOf(page) {
    await until(() => page(({ output }) => output.value));
    return page(({ output }) => output.value);
  }

  /** Runs in the page. Resolves to the error of another call, which uses the endpoint at `url`. */
  async function errorWith({ textarea }, url) {
    const { edit } = await import("/pkg/example_page.js");
    return edit(url, textarea.cloneNode(), Promise.resolve(), new Promise(() => {})).catch((error) => error.message);
  }

  async function openEditing(t) {
    const site = await serve(t, "page", { REDIS_URL: "" });
    const page = await open(t, site.host);
    await until(() => page(isEditable));
    return { site, page };
  }

  test("it waits for tenure run, and saves with its proof", limit, async (t) => {
    const redis = await startRedis(DURABLE);
    const [site, holder] = await Promise.all([siteOn(t, redis), commandHolds(t, redis)]);
    const page = await open(t, site.host);
    await until(() => page(() => performance.getEntriesByName(`${origin}/locks`).length > 1));
    assert.equal(await page(isEditable), false);
    await holder.release();
    await until(() => page(isEditable));
    const headers = { "Lock-Proof": `${holder.token + 1}.${"0".repeat(32)}` };
    assert.equal((await fetch(`http://${site.host}/save`, { method: "POST", headers })).status, 409);
    await page(({ textarea, button }) => ((textarea.value = "Dear all,"), button.click()));
    assert.match(await resultOf(page), /^Saved/);
    assert.equal(await commandIsExcluded(redis), false);
    const next = await open(t, site.host);
    await until(() => next(({ textarea }) => textarea.value === "Dear all,"));
  });

  test("it excludes tenure run beyond a TTL, and stops in time when its link is cut", limit, async (t) => {
    const redis = await startRedis(DURABLE);
    const site = await siteOn(t, redis);
    const page = await open(t, site.host);
    await until(() => page(isEditable));
    const stopped = page(
      ({ textarea }) =>
        new Promise((resolve) =>
          new MutationObserver(() => resolve(Date.now())).observe(textarea, { attributes: true }),
        ),
    );
    await sleep(TTL + 1_000);
    assert.ok(await commandIsExcluded(redis));
    const cutAt = Date.now();
    const [expiry, end] = await Promise.all([cut(site, redis), stopped]);
    assert.ok(cutAt < end && end < expiry, `cut at ${cutAt}, stopped at ${end}, expired at ${expiry}`);
    assert.match(await resultOf(page), /could not be renewed/);
  });

  test("a dropped call releases its lock", limit, async (t) => {
    const redis = await startRedis(DURABLE);
    const page = await open(t, (await siteOn(t, redis)).host);
    await until(() => page(isEditable));

    await page(({ button }) => button.nextElementSibling.click());
    assert.match(await resultOf(page), /cancelled/);
    assert.equal(await page(isEditable), false);
    await assertIsReleased(redis);
  });

  test("each request has the current headers and the credentials", limit, async (t) => {
    const { page } = await openEditing(t);
    await page(() => {
      const { fetch } = window;
      window.sent = [];
      window.fetch = (url, options) => {
        if (options) window.sent.push(`${options.headers.get("authorization")}, ${options.credentials}`);
        return fetch(url, options);
      };
    });

    for (const token of ["first", "second"]) {
      await page((_, token) => sessionStorage.setItem("token", token), token);
      await until(() => page((_, expected) => window.sent.includes(expected), `Bearer ${token}, same-origin`));
    }

    await page(() => sessionStorage.setItem("token", "secret\nvalue"));
    assert.match(await page(errorWith, "/locks"), /^(?!.*secret).*invalid name or value/);
  });

  test("a suspend that only the wall clock has seen ends the lease", limit, async (t) => {
    const { page } = await openEditing(t);
    await page((_, suspend) => {
      const { now } = Date;
      Date.now = () => now() + suspend;
    }, TTL);
    assert.match(await resultOf(page), /the lease was lost/);
    assert.equal(await page(isEditable), false);
  });

  test("no timer lasts over a second, or outlives the call", limit, async (t) => {
    const { page } = await openEditing(t);
    await page(() => {
      const { setTimeout, clearTimeout } = window;
      Object.assign(window, { delays: [], timers: new Set() });
      window.setTimeout = (callback, delay) => {
        const timer = setTimeout(callback, delay);
        window.delays.push(delay);
        window.timers.add(timer);
        return timer;
      };
      window.clearTimeout = (timer) => (window.timers.delete(timer), clearTimeout(timer));
    });
    await until(() => page(() => window.delays.length > 4));
    await page(({ button }) => button.click());
    assert.match(await resultOf(page), /^Saved/);
    assert.deepEqual(await page(() => [window.delays.filter((delay) => delay > 1_000), window.timers.size]), [[], 0]);
  });

  test("a URL that can never work ends the wait, and is not quoted", limit, async (t) => {
    const { page, site } = await openEditing(t);
    for (const url of [
      "",
      "http://[secret",
      "data:,secret",
      `redis://${site.host}`,
      `//user:secret@${site.host}/locks`,
    ]) {
      assert.match(await page(errorWith, url), /^(?!.*secret).*URL must start with/, url);
    }
    assert.match(await page(errorWith, "/secret@?secret"), /^(?!.*secret).*404: mount the endpoint/);
  });

  test("fetch aborts at a timeout, honours Retry-After, and follows no redirect", limit, async (t) => {
    const { page } = await openEditing(t);
    const requests = [];
    const server = createServer(async (request, response) => {
      for (const name of ["Allow-Origin", "Allow-Headers", "Expose-Headers"])
        response.setHeader(`Access-Control-${name}`, "*");
      if (request.method === "OPTIONS" || (await json(request)).kind !== "acquire") return response.end();
      requests.push({ url: request.url, time: performance.now(), closed: once(response, "close") });
      if (requests.length === 2) response.writeHead(429, { "Retry-After": "4" }).end();
      if (requests.length > 2) response.writeHead(307, { Location: "/login" }).end();
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => (server.close(), server.closeAllConnections()));
    assert.match(await page(errorWith, `http://127.0.0.1:${server.address().port}/locks`), /redirects/);
    await until(() => Promise.race([requests[0].closed, sleep(0)]));
    assert.ok(requests[2].time - requests[1].time > 3_900);
    assert.ok(requests.every(({ url }) => url === "/locks"));
  });
});
