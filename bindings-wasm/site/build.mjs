// Writes the page as one file, which needs no server: node site/build.mjs INDEX.html
// Its links lead to the checkout that holds target/site, or to TENURE_DOCS_URL.
import { readFile, writeFile } from "node:fs/promises";
import { argv, env } from "node:process";
import { fileURLToPath } from "node:url";

import { build } from "esbuild";

const read = (name) => readFile(new URL(name, import.meta.url), "utf8");
const entryPoints = [fileURLToPath(new URL("main.ts", import.meta.url))];
const { outputFiles } = await build({ entryPoints, bundle: true, minify: true, format: "iife", write: false });
const page = (await read("index.html"))
  .replaceAll("DOCS/", () => `${env.TENURE_DOCS_URL ?? "../.."}/`)
  .replace("/* style.css */", await read("style.css"))
  .replace("/* main.js */", () => outputFiles[0].text.replaceAll("</script", "<\\/script"));
await writeFile(argv[2], page);
