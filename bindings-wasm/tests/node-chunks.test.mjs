// Node loads the package from a few chunks, and bundlers from its single files.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join, posix } from "node:path";
import { execPath } from "node:process";
import { test } from "node:test";
import { promisify } from "node:util";

import { build as esbuild } from "esbuild";
import { build as vite } from "vite";

import { apiNames } from "./api-names.mjs";

const limit = { timeout: 120_000 };
const installed = new URL("node_modules/tenure/", import.meta.url);
const { exports } = JSON.parse(readFileSync(new URL("package.json", installed)));
const paths = Object.keys(exports).filter((path) => !path.endsWith(".wasm"));
const entryOf = (path) => posix.join("tenure", path);

const loaders = { import: (entry) => import(entry), require: createRequire(import.meta.url) };

/** Each returns the statement that loads `names` from `entry`. */
const statements = {
  import: (names, entry) => `import { ${names} } from "${entry}";`,
  require: (names, entry) => `const { ${names} } = require("${entry}");`,
};

/** Prints "1 lost" if its entry points share their WebAssembly module and their leases. */
const program = (load) => `
  ${load("memory", "tenure/memory")}
  ${load("LockManager, LeaseLostError", "tenure/slim")}
  ${load("lose", "tenure/testing")}
  let token;
  const locks = new LockManager(memory());
  locks
    .request("job", (lease) => {
      token = lease.token;
      lose(locks, "job");
      lease.check();
    })
    .catch((error) => console.log(\`\${token}\`, error instanceof LeaseLostError ? "lost" : error));`;

/** Runs a program in a new process, and returns its output. */
async function run(code, how) {
  const type = `--input-type=${how === "import" ? "module" : "commonjs"}`;
  const running = promisify(execFile)(execPath, [type], { cwd: import.meta.dirname });
  running.child.stdin.end(code);
  return (await running).stdout.trim();
}

/** Returns the URLs of the files that a new process loads for `entry`. */
async function filesLoadedBy(entry, how) {
  const code = `const load = (url, context, next) => (console.log(url), next(url, context));
    process.getBuiltinModule("node:module").registerHooks({ load });
    ${how}("${entry}");`;
  return (await run(code, how)).split("\n").filter((url) => url.startsWith("file:"));
}

/** Bundles a program for Node. Any `conditions` replace the condition `module`. */
async function bundle(contents, how, conditions) {
  const { outputFiles, metafile } = await esbuild({
    stdin: { contents, resolveDir: import.meta.dirname },
    bundle: true,
    platform: "node",
    format: how === "import" ? "esm" : "cjs",
    conditions,
    loader: { ".wasm": "empty" },
    metafile: true,
    write: false,
  });
  const files = Object.keys(metafile.inputs).filter((file) => file !== "<stdin>");
  return { code: outputFiles[0].text, files };
}

const isChunk = (file) => /dist\/(cjs\/)?node\//.test(file);

for (const [how, load] of Object.entries(loaders)) {
  const statement = statements[how];

  test(`with ${how}, Node loads a few files`, limit, async () => {
    assert.ok(isChunk(how === "import" ? import.meta.resolve("tenure") : load.resolve("tenure")));
    for (const [entry, most] of Object.entries({ tenure: 8, "tenure/redis": 5, "tenure/postgres": 5 })) {
      const files = await filesLoadedBy(entry, how);
      assert.ok(files.length > 0 && files.length <= most && files.every(isChunk), `${entry} loads ${files}`);
    }
  });

  test(`with ${how}, all entry points share each class and function, under its own name`, limit, async () => {
    const seen = new Map();
    for (const path of paths) {
      const chunks = await load(entryOf(path));
      const files = await import(new URL(exports[path].import.module, installed));
      assert.deepEqual(apiNames(chunks).toSorted(), apiNames(files).toSorted());

      for (const [name, value] of Object.entries(chunks)) {
        assert.equal(value.name, files[name].name);
        assert.equal(value, seen.get(name) ?? value, `${name} of ${entryOf(path)}`);
        seen.set(name, value);
      }
    }
  });

  test(`with ${how}, entry points share their state`, limit, async () => {
    assert.equal(await run(program(statement), how), "1 lost");
  });

  test(`with ${how}, tenure/slim still has no module of its own`, limit, async () => {
    const code = `${statement("Fence", "tenure/slim")} new Fence().admit(1n);`;
    await assert.rejects(run(code, how), /no WebAssembly module yet/);
  });

  test(`with ${how}, a stack trace names functions, and points into lines that can be read`, limit, async () => {
    const { LockManager, memory } = await load("tenure/memory");
    const { stack } = await new LockManager(memory()).acquire("job", { ttl: -1 }).catch((error) => error);
    assert.match(stack, /at (async )?LockManager\.\S*acquire/);
    const columns = Array.from(stack.matchAll(/chunks\/locks\.js:\d+:(\d+)/g), ([, column]) => Number(column));
    assert.ok(columns.length > 0 && Math.max(...columns) < 200, stack);
  });

  test(
    `with ${how}, esbuild takes the single files for Node, and the chunks with custom conditions`,
    limit,
    async () => {
      for (const conditions of [undefined, ["development"]]) {
        const { code, files } = await bundle(program(statement), how, conditions);
        assert.deepEqual(new Set(files.map(isChunk)), new Set([conditions !== undefined]));
        assert.equal(await run(code, how), "1 lost");
      }
    },
  );
}

test("a bundle for an edge runtime has no chunk, also if it sets the condition `node`", limit, async () => {
  const everything = paths.map((path, index) => `export * as entry${index} from "${entryOf(path)}";`).join("\n");
  for (const condition of ["workerd", "edge-light"]) {
    const { files } = await bundle(everything, "import", [condition]);
    assert.deepEqual(files.filter(isChunk), []);
  }
});

test("Vite takes the single files for a server, and the chunks with custom conditions", limit, async (t) => {
  // Inside this package, so that "tenure" resolves.
  const folder = await mkdtemp(join(import.meta.dirname, "node_modules/.vite-"));
  t.after(() => rm(folder, { recursive: true }));
  const entry = join(folder, "main.mjs");
  await writeFile(entry, program(statements.import));

  for (const conditions of [undefined, ["node"]]) {
    const ssr = { noExternal: true, resolve: conditions && { conditions } };
    const { output } = await vite({ configFile: false, logLevel: "error", ssr, build: { ssr: entry, write: false } });
    assert.equal(output[0].moduleIds.some(isChunk), conditions !== undefined);
    assert.equal(await run(output[0].code, "import"), "1 lost");
  }
});
