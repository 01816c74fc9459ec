// Builds dist/ from the folder in which `cargo xtask wasm` has put the modules and their glue: node build.mjs FOLDER
import { execFile } from "node:child_process";
import { copyFile, mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { argv, execPath } from "node:process";
import { promisify } from "node:util";

import { assertServes, factory } from "./bindgen/glue.mjs";
import { declarations } from "./bindgen/types.mjs";

const folder = resolve(argv[2]);
const read = (name) => readFile(join(folder, name), "utf8");
process.chdir(import.meta.dirname);

const glue = await read("tenure/tenure.js");
assertServes(glue, await read("lease/tenure.js"));
const { types, functions } = declarations(await read("tenure/tenure.d.ts"));

for (const built of ["dist", "js/generated"]) await rm(built, { recursive: true, force: true });
await mkdir("js/generated", { recursive: true });
await writeFile("js/generated/types.ts", types);
await writeFile("js/generated/glue.ts", factory(glue, functions));
const [main, records] = await Promise.all(["tenure.wasm", "records.wasm"].map((name) => readFile(join(folder, name))));
const embedded = (module) => `export const base64: string = "${module.toString("base64")}";\n`;
await writeFile("js/generated/wasm.ts", embedded(main));
await writeFile("js/generated/records-wasm.ts", embedded(records));

async function compile(project) {
  try {
    await promisify(execFile)(execPath, ["node_modules/typescript/bin/tsc", "--project", project]);
  } catch ({ stdout, stderr }) {
    throw new Error(`${project} does not compile:\n${stdout}${stderr}`);
  }
}
await Promise.all(["tsconfig.json", "tsconfig.cjs.json"].map(compile));
await writeFile("dist/cjs/package.json", '{ "type": "commonjs" }\n');
await writeFile("dist/tenure.wasm", main);
await writeFile("dist/records.wasm", records);
await copyFile(join(folder, "lease.wasm"), "dist/lease.wasm");
for (const licence of ["LICENSE-MIT", "LICENSE-APACHE"]) await copyFile(`../${licence}`, `dist/${licence}`);
