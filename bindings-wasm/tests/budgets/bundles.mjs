// Prints the gzipped bytes of the installed package's bundles as JSON, for `cargo xtask budgets`.
import { readFileSync } from "node:fs";
import { posix } from "node:path";
import { versions } from "node:process";

import { version as esbuildVersion } from "esbuild";

import { EXAMPLES, bundle, examples } from "../downloads.mjs";

const manifest = (path) => JSON.parse(readFileSync(new URL(`${path}/package.json`, import.meta.url), "utf8"));

const entryPoints = [];
for (const path of Object.keys(manifest("../node_modules/tenure").exports)) {
  if (path.endsWith(".wasm")) continue;

  const entry = posix.join("tenure", path);
  const { bytes } = await bundle(`export * from "${entry}";`, "Worker", ["node:*"]);
  entryPoints.push([entry, bytes]);
}

const exampleSizes = [];
for (const [heading, target] of EXAMPLES) {
  const { bytes } = await bundle(examples(heading)[0], target);
  exampleSizes.push([heading, bytes]);
}

const tools = [
  `TypeScript ${manifest("../../node_modules/typescript").version}`,
  `esbuild ${esbuildVersion}`,
  `zlib ${versions.zlib.split("-")[0]}`,
];
console.log(JSON.stringify({ entry_points: entryPoints, examples: exampleSizes, tools }));
