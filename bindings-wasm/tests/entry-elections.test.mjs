// `Election` from the entry point of each store: it works, and costs a program nothing until that uses it.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { env, execPath } from "node:process";
import { after, describe, test } from "node:test";
import { promisify } from "node:util";

import { build as esbuild } from "esbuild";
import { Miniflare, convertV4MiniflareOptions } from "miniflare";
import pg from "pg";
import { build as vite } from "vite";

import { azurite } from "./azurite.mjs";
import { quiet } from "./behaviour/helpers.mjs";
import { STORES, bundle, isolated, using } from "./downloads.mjs";
import { EXPECTED, elect } from "./pages/entry-election.js";
import { startPostgres, startRedis } from "./servers.mjs";
import { serve } from "./workerd.mjs";

const limit = { timeout: 120_000 };
const newName = () => `office ${crypto.randomUUID()}`;
const redisUrl = `redis://127.0.0.1:${env.TENURE_REDIS}`;
const etcdUrl = `http://127.0.0.1:${env.TENURE_ETCD}`;

/** The modules of each entry point, without those of its `Election`. */
const LOCK_MODULES = {
  "azure-blob": ["azure", "lease"],
  d1: ["lease", "records"],
  "durable-object": ["lease", "readers"],
  etcd: ["etcd", "lease"],
  memory: ["lease"],
  postgres: ["lease", "postgres"],
  r2: ["lease", "records"],
  redis: ["lease", "redis"],
  redlock: ["redlock"],
};

const [azure, database, ...nodes] = await Promise.all([
  azurite(),
  startPostgres(),
  ...[1, 2, 3].map(() => startRedis()),
]);
after(() => azure.stop());
const pool = new pg.Pool({ connectionString: database.url, allowExitOnIdle: true }).on("error", () => {});
await (await import("tenure/postgres")).postgres(pool, quiet).init();

const miniflare = new Miniflare(
  convertV4MiniflareOptions({
    host: "127.0.0.1",
    port: 0,
    // Otherwise it downloads the data of `request.cf`.
    cf: false,
    modules: true,
    script: "export default {};",
    d1Databases: ["DB"],
    r2Buckets: ["BUCKET"],
  }),
);
after(() => miniflare.dispose());
const { DB, BUCKET } = await miniflare.getBindings();

// Inside this package, so that "tenure" resolves.
const folder = await mkdtemp(join(import.meta.dirname, "node_modules/.elections-"));
after(() => rm(folder, { recursive: true }));

async function saved(program) {
  const file = join(folder, `${crypto.randomUUID()}.js`);
  await writeFile(file, program);
  return file;
}

/** Each returns a program's bundle, and the files that went into it. */
const bundlers = {
  async esbuild(program) {
    const { files, inputs } = await bundle(program, "page");
    return { code: files[0].text, inputs };
  },

  async Vite(program) {
    const lib = { entry: await saved(program), formats: ["es"] };
    const [{ output }] = await vite({ configFile: false, logLevel: "error", build: { lib, write: false } });
    return { code: output[0].code, inputs: output[0].moduleIds };
  },
};

/** With custom conditions, a bundler takes the files that are meant for Node itself. */
async function bundleChunks(program) {
  const stdin = { contents: program, resolveDir: import.meta.dirname };
  const options = { stdin, bundle: true, format: "esm", platform: "node", conditions: ["development"] };
  const { outputFiles, metafile } = await esbuild({ ...options, metafile: true, write: false });
  return { code: outputFiles[0].text, inputs: Object.keys(Object.values(metafile.outputs)[0].inputs) };
}

/** Loads a bundle, which shares no code and no module with another. */
const load = ({ code }) => import(`data:text/javascript;base64,${Buffer.from(isolated(code)).toString("base64")}`);

const modulesIn = (files, pattern) => files.flatMap((file) => pattern.exec(file)?.[1] ?? []).toSorted();

/** Runs the body of an async function in a new Node process, and returns its result. */
async function inNode(how, body) {
  const loader = how === "import" ? "(entry) => import(entry)" : "require";
  const code = `const load = ${loader}; (async () => { ${body} })().then((result) => console.log(JSON.stringify(result)));`;
  const { stdout } = await promisify(execFile)(execPath, ["--eval", code], { cwd: import.meta.dirname });
  return JSON.parse(stdout);
}

describe("an unused Election", () => {
  for (const [store, modules] of Object.entries(LOCK_MODULES)) {
    const program = using(store, `tenure/${store}`);

    test(`of tenure/${store} adds nothing to a bundle`, limit, async () => {
      for (const [title, bundler] of Object.entries(bundlers)) {
        const { inputs } = await bundler(program);
        assert.deepEqual(modulesIn(inputs, /generated\/modules\/(\w+)/), modules, title);
        assert.deepEqual(modulesIn(inputs, /dist\/(.*election.*)/), [], title);
      }
    });

    test(`of tenure/${store} adds no module to a bundle of Node's chunks`, limit, async () => {
      const { inputs } = await bundleChunks(program);
      assert.deepEqual(modulesIn(inputs, /chunks\/(\w+)-wasm/), modules);
    });

    test(`of tenure/${store} adds no module to a Worker's bundle`, limit, async () => {
      const { files, inputs } = await bundle(program, "Worker");
      const names = files.map(({ path }) => basename(path));
      assert.deepEqual(modulesIn(names, /^([a-z]+)-\w+\.wasm/), modules);
      assert.deepEqual(modulesIn(inputs, /dist\/(.*election.*)/), []);
    });

    test(`of tenure/${store} makes Node load no further module`, limit, async () => {
      for (const how of ["import", "require"]) {
        const loaded = await inNode(
          how,
          `const urls = [];
          require("node:module").registerHooks({ load: (url, context, next) => (urls.push(url), next(url, context)) });
          const { LockManager } = await load("tenure/${store}");
          await new LockManager((await load("tenure/memory")).memory()).request("job", Boolean);
          return urls;`,
        );
        const expected = new Set([...modules, ...LOCK_MODULES.memory]);
        assert.deepEqual(new Set(modulesIn(loaded, /chunks\/(\w+)-wasm/)), expected, how);
      }
    });
  }

  test("is checked for every store", () => assert.deepEqual(Object.keys(LOCK_MODULES), Object.keys(STORES)));
});

describe("an election", () => {
  /** Returns a namespace whose objects run in this process. */
  function namespaceOf(LockObject) {
    const objects = new Map();
    function idFromName(name) {
      const data = new Map();
      const storage = { get: async (key) => data.get(key), put: async (key, value) => void data.set(key, value) };
      if (!objects.has(name)) objects.set(name, new LockObject({ storage }));
      return objects.get(name);
    }
    return { idFromName, get: (object) => ({ fetch: (url, init) => object.fetch(new Request(url, init)) }) };
  }

  /** The arguments of the stores that a server's address opens. */
  const addresses = {
    "azure-blob": azure.container,
    etcd: etcdUrl,
    redis: redisUrl,
    redlock: nodes.map(({ url }) => url),
  };

  /** Returns two stores with the same data. `entry` has the exports of the store's entry point. */
  function openTwice(store, entry) {
    const open = entry[STORES[store]];
    if (store in addresses) return [open(addresses[store], quiet), open(addresses[store], quiet)];
    if (store === "postgres") return [open(pool, quiet), open(pool, quiet)];

    const bindings = { d1: DB, r2: BUCKET, "durable-object": namespaceOf(entry.LockObject) };
    const opened = store === "memory" ? open() : open(bindings[store]);
    return [opened, opened];
  }

  const electing = (store) => {
    const names = ["Election", STORES[store], ...(store === "durable-object" ? ["LockObject"] : [])];
    return `export { ${names} } from "tenure/${store}";`;
  };

  for (const store of Object.keys(STORES)) {
    for (const [title, bundler] of Object.entries(bundlers)) {
      test(`works through tenure/${store} alone, bundled by ${title}`, limit, async () => {
        const entry = await load(await bundler(electing(store)));
        assert.deepEqual(await elect(entry.Election, openTwice(store, entry), newName()), EXPECTED);
      });
    }
  }

  for (const how of ["import", "require"]) {
    /** Returns the statements that load a store's entry point, and add the result of an election to `results`. */
    function electionOn(store) {
      const pool = `new (require("pg").Pool)({ connectionString: "${database.url}", allowExitOnIdle: true })`;
      const argument = store === "postgres" ? `${pool}.on("error", () => {})` : JSON.stringify(addresses[store]);
      return `{
        const entry = await load("tenure/${store}");
        const store = entry.${STORES[store]}(${argument ? `${argument}, { onWarning() {} }` : ""});
        results.push(await (${elect})(entry.Election, [store, store], "${newName()}"));
      }`;
    }

    // The first election of each list has only its own modules, and the last one is imported after those are loaded.
    for (const stores of [
      ["memory", "redis"],
      ["redis", "etcd"],
      ["postgres", "redlock"],
      ["azure-blob", "memory"],
    ]) {
      test(`works in Node with ${how}, on ${stores.join(" and then ")}`, limit, async () => {
        const body = `const results = []; ${stores.map(electionOn).join("\n")} return results;`;
        assert.deepEqual(await inNode(how, body), [EXPECTED, EXPECTED]);
      });
    }

    for (const [method, call] of Object.entries({
      campaign: 'election.campaign("me", () => true)',
      leaders:
        "election.leaders({ signal: AbortSignal.timeout(100) }).next().catch(({ name }) => name === 'TimeoutError')",
    })) {
      test(`can begin with ${method}() in Node with ${how}`, limit, async () => {
        const body = `const { Election, redis } = await load("tenure/redis");
          await using election = new Election(redis("${redisUrl}", { onWarning() {} }), "${newName()}");
          return await ${call};`;
        assert.equal(await inNode(how, body), true);
      });
    }
  }

  const several = ["memory", "redis", "postgres", "etcd", "redlock"];
  for (const stores of [several.slice(0, 3), several.slice(0, 3).toReversed(), several, several.toReversed()]) {
    test(`works in one bundle of ${stores.join(", ")}`, limit, async () => {
      const exported = (store) => `export { Election as ${store}Election, ${STORES[store]} } from "tenure/${store}";`;
      const entries = await load(await bundlers.esbuild(stores.map(exported).join("\n")));
      for (const store of stores) {
        assert.deepEqual(
          await elect(entries[`${store}Election`], openTwice(store, entries), newName()),
          EXPECTED,
          store,
        );
      }
    });
  }

  test("works in a bundle of Node's chunks", limit, async () => {
    const entry = await load(await bundleChunks(electing("redis")));
    assert.deepEqual(await elect(entry.Election, openTwice("redis", entry), newName()), EXPECTED);
  });

  test("on the store of another entry point says what a bundle must import", limit, async () => {
    const program = 'export { Election } from "tenure/memory"; export { etcd } from "tenure/etcd";';
    const { Election, etcd } = await load(await bundlers.esbuild(program));
    await assert.rejects(new Election(etcd(etcdUrl, quiet), newName()).leader(), /import tenure\/election/);
  });

  for (const [store, argument] of Object.entries({ "durable-object": "env.LOCKS", etcd: `"${etcdUrl}"`, memory: "" })) {
    test(`works in a Worker through tenure/${store} alone`, limit, async (t) => {
      const worker = await saved(`import { Election, ${STORES[store]} as open } from "tenure/${store}";
        export { LockObject } from "tenure/durable-object";
        const elect = ${elect};
        export default {
          async fetch(request, env) {
            const store = open(${argument});
            return Response.json(await elect(Election, [store, store], "${newName()}").catch(({ message }) => message));
          },
        };`);
      const url = await serve(t, worker, { date: "2026-01-01", objects: { LOCKS: "LockObject" } });
      assert.deepEqual(await (await fetch(url)).json(), EXPECTED);
    });
  }
});
