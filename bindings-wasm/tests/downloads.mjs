// Measures what a bundler emits. `node downloads.mjs` prints a Markdown table.
import { readFileSync } from "node:fs";
import { argv } from "node:process";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

import { build, version } from "esbuild";

/** The entry point of each store, and the function that opens it. */
export const STORES = {
  "azure-blob": "azureBlob",
  d1: "d1",
  "durable-object": "durableObject",
  etcd: "etcd",
  memory: "memory",
  postgres: "postgres",
  r2: "r2",
  redis: "redis",
  redlock: "redlock",
};

/** The pages that have examples: the installed package's README, and some of the manual. */
const PAGES = [
  "node_modules/tenure/README.md",
  "../../docs/reference/javascript.md",
  "../../docs/stores/cloudflare.md",
  "../../docs/stores/etcd.md",
  "../../docs/guide/editing.md",
  "../../docs/guide/editing-frameworks.md",
  "../../docs/guide/waiters.md",
];

/** Returns the code blocks of a section of one of the `PAGES`. */
export function examples(heading) {
  const sections = PAGES.flatMap((page) => readFileSync(new URL(page, import.meta.url), "utf8").split("\n## "));
  const section = sections.find((text) => text.startsWith(heading));
  return Array.from(section.matchAll(/^```\w+\n(.*?)^```/gms), ([, code]) => code);
}

/** Bundles a program for a `page` or a `Worker`. `size` is in KiB, with each file minified and gzipped. */
export async function bundle(contents, target) {
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: import.meta.dirname },
    bundle: true,
    minify: true,
    format: "esm",
    conditions: target === "Worker" ? ["workerd"] : [],
    loader: { ".wasm": "copy" },
    outfile: "main.js",
    metafile: true,
    write: false,
  });
  const size = outputFiles.reduce((sum, file) => sum + gzipSync(file.contents, { level: 9 }).length, 0) / 1_024;
  return { size, files: outputFiles, inputs: Object.keys(metafile.outputs["main.js"].inputs) };
}

export const using = (store, entry) => `export { LockManager, ${STORES[store]} } from "${entry}";`;

/** For each example: a heading and a target. */
export const EXAMPLES = [
  ["A Worker with a Durable Object", "Worker"],
  ["Alice is editing this document", "page"],
  ["A page with etcd", "page"],
];

if (argv[1] === fileURLToPath(import.meta.url)) {
  const size = async (program, target) => (await bundle(program, target)).size.toFixed(1);
  console.log("| Example | KiB |\n|---|---|");
  for (const [heading, target] of EXAMPLES) {
    const measured = await size(examples(heading)[0], target);
    console.log(`| ${heading} | ${measured} |`);
  }
  console.log(`\n| \`LockManager\` and one store, with esbuild ${version} | in a page, KiB | in a Worker, KiB |`);
  console.log("|---|---|---|");
  for (const [store, entry] of [["etcd", "tenure"], ...Object.keys(STORES).map((name) => [name, `tenure/${name}`])]) {
    const program = using(store, entry);
    console.log(`| \`${entry}\` | ${await size(program, "page")} | ${await size(program, "Worker")} |`);
  }
}
