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
  "../../docs/guide/waiters.md",
];

/** Returns the code blocks of a section of one of the `PAGES`. */
export function examples(heading) {
  const sections = PAGES.flatMap((page) => readFileSync(new URL(page, import.meta.url), "utf8").split("\n## "));
  const section = sections.find((text) => text.startsWith(heading));
  return Array.from(section.matchAll(/^```\w+\n(.*?)^```/gms), ([, code]) => code);
}

/** Bundles a program for a `page` or a `Worker`. `bytes` is its size, with each file minified and gzipped. */
export async function bundle(contents, target, external = []) {
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: import.meta.dirname },
    external,
    bundle: true,
    minify: true,
    format: "esm",
    conditions: target === "Worker" ? ["workerd"] : [],
    loader: { ".wasm": "copy" },
    outfile: "main.js",
    metafile: true,
    write: false,
  });
  const bytes = outputFiles.reduce((sum, file) => sum + gzipSync(file.contents, { level: 9 }).length, 0);
  return { bytes, files: outputFiles, inputs: Object.keys(metafile.outputs["main.js"].inputs) };
}

export const using = (store, entry) => `export { LockManager, ${STORES[store]} } from "${entry}";`;

/** For each example: a heading and a target. */
export const EXAMPLES = [
  ["A Worker with a Durable Object", "Worker"],
  ["Alice is editing this document", "page"],
  ["A page with etcd", "page"],
];

if (argv[1] === fileURLToPath(import.meta.url)) {
  const size = async (program, target) => ((await bundle(program, target)).bytes / 1_024).toFixed(1);
  console.log(`| \`LockManager\` and one store, with esbuild ${version} | in a page, KiB | in a Worker, KiB |`);
  console.log("|---|---|---|");
  for (const [store, entry] of [["etcd", "tenure"], ...Object.keys(STORES).map((name) => [name, `tenure/${name}`])]) {
    const program = using(store, entry);
    console.log(`| \`${entry}\` | ${await size(program, "page")} | ${await size(program, "Worker")} |`);
  }
}

/** Returns a bundle's code as if it were alone in its process: it shares no modules with other copies of the package. */
export function isolated(code) {
  return Buffer.from(code)
    .toString()
    .replace("`tenure@", () => `\`${crypto.randomUUID()}@`);
}
