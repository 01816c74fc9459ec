// Compilers, bundlers and linters of packages, as users have them.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { env, execPath } from "node:process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

import { build as esbuild } from "esbuild";
import { build as vite } from "vite";

const patience = { timeout: 120_000 };
const path = (name) => fileURLToPath(new URL(name, import.meta.url));

/** Runs a program of `node_modules`; what it complains of is the error. */
const run = (program, ...args) =>
  promisify(execFile)(execPath, [path(`../node_modules/${program}`), ...args]).catch(({ stdout, stderr }) =>
    assert.fail(`${stdout}${stderr}`),
  );

/** Loads a bundle, which must bring everything along. */
async function load(code) {
  const { said } = await import(`data:text/javascript;base64,${Buffer.from(code).toString("base64")}`);
  assert.deepEqual(said, ["stale token 33: 34 is installed", "wait"]);
}

test("the types are as strict as their users", patience, () => run("typescript/bin/tsc", "--project", path("types")));

test("the types compile in a browser project with older libraries and without Node's types", patience, () =>
  run("typescript/bin/tsc", "--project", path("types/browser")),
);

test("a fenced block gets the transaction type of its client", patience, () =>
  run("typescript/bin/tsc", "--project", path("types/orms")),
);

test("publint has nothing to say", patience, () => run("publint/src/cli.js", path("node_modules/tenure"), "--strict"));

test("every way to import the package finds its types", patience, () =>
  run(
    "@arethetypeswrong/cli/dist/index.js",
    env.TENURE_TARBALL,
    "--profile",
    "node16",
    "--exclude-entrypoints",
    "tenure.wasm",
    "lease.wasm",
  ),
);

test("esbuild bundles the package for browsers", patience, async () => {
  const options = { entryPoints: [path("pages/bundled.js")], bundle: true, format: "esm", platform: "browser" };
  const { outputFiles } = await esbuild({ ...options, write: false });
  await load(outputFiles[0].text);
});

test("Vite bundles the package", patience, async () => {
  const lib = { entry: path("pages/bundled.js"), formats: ["es"] };
  const [{ output }] = await vite({ configFile: false, logLevel: "error", build: { lib, write: false } });
  await load(output[0].code);
});
