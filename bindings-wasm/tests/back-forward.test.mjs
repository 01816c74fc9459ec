// A page that is left, and returns from Chromium's back-forward cache. No lease expires within a test's timeout.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request as httpRequest } from "node:http";
import { join } from "node:path";
import { after, test } from "node:test";

import { build } from "esbuild";
import { LockManager, etcd, redis } from "tenure";

import { quiet, until } from "./behaviour/helpers.mjs";
import { launch } from "./chromium.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { startEtcd, startRedis } from "./servers.mjs";

const limit = { timeout: 120_000 };
const KINDS = ["plain", "acquired", "reader", "permit", "multi", "leader"];
const HTML = `<!doctype html><script>addEventListener("pagehide", () => globalThis.early?.(), true)</script>
  <script type="module" src="/page.js"></script>`;

const entryPoints = [join(import.meta.dirname, "pages/back-forward.js")];
const { outputFiles } = await build({ entryPoints, bundle: true, format: "esm", write: false });
const [etcdServer, redisServer, browser] = await Promise.all([startEtcd(), startRedis(), launch()]);
after(() => browser.close());

/** `entries` counts the grants and queue entries whose keys contain `name`. */
const ETCD = {
  open: etcd,
  url: `http://${etcdServer.host}`,
  entries: async (name) =>
    (await etcdServer.etcdctl("get", "", "--prefix", "--keys-only")).stdout.split(name).length - 1,
};
const COUNT =
  "local n = 0 for _, key in ipairs(redis.call('keys', ARGV[1])) do " +
  "if redis.call('pttl', key) > 0 then n = n + 1 end end return n";
const REDIS = {
  open: redis,
  url: await bridge(redisServer.port),
  options: { token: TOKEN },
  entries: async (name) => Number(await redisServer.cli("eval", COUNT, "0", `*${name}*`)),
};

/** Opens the page. The store executes the requests for which `page.withholds(body)` is true, but they get no response. */
async function start(t, { open, url, options, entries }) {
  const server = createServer(async (request, response) => {
    const { method, headers, url: path } = request;
    if (path === "/page.js") return response.setHeader("Content-Type", "text/javascript").end(outputFiles[0].text);
    if (!path.startsWith("/store"))
      return response.setHeader("Content-Type", "text/html").end(path === "/" ? HTML : "");
    const body = Buffer.concat(await request.toArray().catch(() => []));
    const isWithheld = page.withholds?.(`${body}`);
    const pass = (answer) => isWithheld || answer.pipe(response.writeHead(answer.statusCode));
    httpRequest(url + path.slice("/store".length), { method, headers }, pass)
      .on("error", () => response.destroy())
      .end(body);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const page = await browser.open(`http://127.0.0.1:${server.address().port}`);
  const other = new LockManager(open(url, { ...options, ...quiet }), { ttl: 600_000 });
  t.after(async () => {
    await Promise.all([page.close(), other.close()]);
    server.close().closeAllConnections();
  });
  await page.call("connect", open.name, options ?? {});
  async function go(action, path) {
    await page.call(`(() => void setTimeout(() => ${action}))`);
    await until(async () => (await page.call("(() => location.pathname)").catch(() => {})) === path);
  }
  const name = `draft-${crypto.randomUUID()}`;
  return {
    page,
    other,
    name,
    untilEntries: (count) => until(async () => (await entries(name)) === count),
    leave: () => go("location.assign('/away')", "/away"),
    back: () => go("history.back()", "/"),
    async expectOutcomes(...expected) {
      await until(async () => (await page.call("outcomes")).length === expected.length);
      assert.deepEqual(await page.call("outcomes"), expected);
    },
  };
}

for (const [title, event] of Object.entries({
  "at pagehide": "pagehide",
  "in a listener that runs before Tenure's": "early",
  "at beforeunload": "beforeunload",
  "before the page is left": undefined,
})) {
  test(`work does not resume after a release ${title}`, limit, async (t) => {
    const { page, name, untilEntries, leave, back } = await start(t, ETCD);
    for (const kind of KINDS) await page.call("hold", kind, `${name} ${kind}`);
    await page.call(event ? "releaseAt" : "release", event);
    assert.deepEqual(await page.call("aborted"), []);
    await leave();
    await untilEntries(0);
    await back();
    assert.deepEqual(await page.call("aborted"), KINDS);
  });
}

test("leaving affects neither held leases, finished callbacks nor releases after the return", limit, async (t) => {
  const { page, name, leave, back } = await start(t, ETCD);
  for (const kind of ["plain", "reader"]) await page.call("finish", kind, name);
  for (const kind of ["acquired", "permit", "multi"]) await page.call("hold", kind, `${name} ${kind}`);
  await leave();
  await back();
  assert.deepEqual(await page.call("release"), Array(5).fill(true));
  assert.deepEqual(await page.call("aborted"), []);
});

for (const [title, store, kind, holding, ofHolder, ofWaiter] of [
  ["a reader's place in the queue", ETCD, "reader", {}, 1, 1],
  ["a campaign", ETCD, "leader", {}, 1, 1],
  ["a partly acquired multi-lock", ETCD, "multi", {}, 1, 2],
  ["a semaphore's queue", ETCD, "permit", { limit: 1 }, 2, 2],
  ["a writer's turnstile", REDIS, "plain", { mode: "shared" }, 1, 1],
]) {
  test(`${title} is given up and resumed, each time that the page is left`, limit, async (t) => {
    const { page, other, name, untilEntries, leave, back, expectOutcomes } = await start(t, store);
    const holder = await other.acquire(name, holding);
    await untilEntries(ofHolder);
    await page.call("wait", kind, name);
    for (let round = 0; round < 2; round++) {
      await untilEntries(ofHolder + ofWaiter);
      await leave();
      await untilEntries(ofHolder);
      await back();
    }
    await holder.release();
    await expectOutcomes(kind);
    await untilEntries(0);
  });
}

test(
  "local waiters do not take over from a holder that releases at pagehide, and keep their order",
  limit,
  async (t) => {
    const { page, name, untilEntries, leave, back, expectOutcomes } = await start(t, ETCD);
    await page.call("hold", "plain", name);
    for (const label of [1, 2, 3]) await page.call("wait", "plain", name, label);
    await page.call("releaseAt", "early");
    await untilEntries(4);
    await leave();
    await untilEntries(0);
    await back();
    await expectOutcomes(1, 2, 3);
  },
);

for (const [kind, granted] of Object.entries({ plain: 1, try: 2 })) {
  test(`a grant that the page has not heard of is released: ${kind}`, limit, async (t) => {
    const { page, name, untilEntries, leave, back, expectOutcomes } = await start(t, REDIS);
    // This loads the scripts, so that an acquire is one request.
    await page.call("finish", "plain", name);
    page.withholds = (body) => body.includes(`"${name}"`);
    await page.call("wait", kind, name);
    await untilEntries(granted);
    page.withholds = undefined;
    await leave();
    await untilEntries(0);
    await back();
    await expectOutcomes(kind);
  });
}

test("a request at pagehide is sent only after the return", limit, async (t) => {
  const { page, name, leave, back, expectOutcomes } = await start(t, REDIS);
  await page.call("finish", "plain", name);
  await page.call(`((name) => (globalThis.early = () => wait("plain", name)))`, name);
  await page.call(`(() => {
    const send = fetch;
    globalThis.sentDuring = [];
    globalThis.fetch = (...request) => (sentDuring.push(globalThis.event?.type), send(...request));
  })`);
  await leave();
  await back();
  await expectOutcomes("plain");
  assert.equal(await page.call("(() => sentDuring[0])"), "pageshow");
});

test("a signal ends a wait that is withdrawn", limit, async (t) => {
  const { page, other, name, untilEntries, leave, back, expectOutcomes } = await start(t, ETCD);
  await other.acquire(name);
  await page.call("wait", "plain", name);
  await page.call("abortAt", "pagehide");
  await untilEntries(2);
  await leave();
  await back();
  await expectOutcomes("AbortError");
  await untilEntries(1);
});

test("failed callbacks do not displace a released lease whose work goes on", limit, async (t) => {
  const { page, name, leave, back } = await start(t, REDIS);
  await page.call("hold", "plain", name);
  await page.call("release");
  await page.call("fail", 300);
  await leave();
  await back();
  assert.deepEqual(await page.call("aborted"), ["plain"]);
});
