// Builds dist/ from the folder in which `cargo xtask wasm` has put the modules and their glue:
// node build.mjs NODE_MODULES FOLDER MODULE…
import { execFile } from "node:child_process";
import { copyFile, glob, mkdir, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { argv, execPath } from "node:process";
import { promisify } from "node:util";

import { assertServes, bindingsType, factory } from "./bindgen/glue.mjs";
import { declarations } from "./bindgen/types.mjs";
import { writeNodeChunks } from "./node-chunks.mjs";

const nodeModules = resolve(argv[2]);
const folder = resolve(argv[3]);
const modules = argv.slice(4);
const read = (name) => readFile(join(folder, name), "utf8");
process.chdir(import.meta.dirname);
const { version } = JSON.parse(await readFile("package.json", "utf8"));

/** The text of a file that provides the module `name` when it is imported. `load` evaluates to the compiled module. */
const provider = (name, imports, load) => `import { createBindings } from "../glue/${name}.js";
${imports}

provide(createBindings, () => ${load}, "${name}");
`;

/**
 * Writes each byte as one printable character, with `$` or `%` before it from 86 on. Base64 would compress a quarter
 * worse, because it spells the same bytes in three ways.
 */
function encode(bytes) {
  return Array.from(
    bytes,
    (byte) => ["", "$", "%"][Math.floor(byte / 86)] + String.fromCharCode(40 + (byte % 86)),
  ).join("");
}

// `init` takes either module.
assertServes(await read("tenure/tenure.js"), await read("lease/tenure.js"));
const { types, functions } = declarations(await Promise.all(modules.map((name) => read(`${name}/tenure.d.ts`))));

for (const built of ["dist", "js/generated"]) await rm(built, { recursive: true, force: true });
for (const part of ["glue", "modules"]) await mkdir(`js/generated/${part}`, { recursive: true });
await writeFile("js/generated/types.ts", types);
await writeFile("js/generated/version.ts", `export const VERSION: string = "${version}";\n`);
await writeFile("js/generated/glue.ts", bindingsType(functions));
for (const name of modules) {
  const load = `compile(${JSON.stringify(encode(await readFile(join(folder, `${name}.wasm`))))})`;
  const imports = 'import { compile, provide } from "../../wasm/module.js";';
  await writeFile(`js/generated/modules/${name}.ts`, provider(name, imports, load));
  await writeFile(`js/generated/glue/${name}.ts`, factory(await read(`${name}/tenure.js`)));
}

async function compile(project) {
  const tsc = join(nodeModules, "typescript/lib/tsc.js");
  try {
    await promisify(execFile)(execPath, [tsc, "--project", project, "--typeRoots", join(nodeModules, "@types")]);
  } catch ({ stdout, stderr }) {
    throw new Error(`${project} does not compile:\n${stdout}${stderr}`);
  }
}

/** Replaces the declarations of the constant and the type `name` with an export of the class that they stand for. */
async function declareAsClass(file, name) {
  const alias = new RegExp(`^export declare const ${name}: .*\\nexport type ${name} = (\\w+);$`, "m");
  const text = await readFile(file, "utf8");
  if (!alias.test(text)) throw new Error(`${file} does not declare ${name} as expected`);
  await writeFile(file, text.replace(alias, `export { $1 as ${name} };`));
}

await Promise.all(["tsconfig.json", "tsconfig.cjs.json"].map(compile));
// A user's own declarations can only name the class, or add to it, if the package exports it as a class.
for (const dist of ["dist", "dist/cjs"]) {
  await declareAsClass(`${dist}/slim.d.ts`, "LockManager");
  for (const file of await readdir(`${dist}/election/with-modules`)) {
    if (file.endsWith(".d.ts")) await declareAsClass(`${dist}/election/with-modules/${file}`, "Election");
  }
}
await writeNodeChunks(nodeModules);
await writeFile("dist/cjs/package.json", '{ "type": "commonjs" }\n');
for (const licence of ["LICENSE-MIT", "LICENSE-APACHE"]) await copyFile(`../${licence}`, `dist/${licence}`);

for (const name of modules) await copyFile(join(folder, `${name}.wasm`), `dist/${name}.wasm`);

// Edge runtimes may not compile WebAssembly, so each entry point has variants whose bundler supplies the modules. In
// package.json `workerd` comes first, because a bundler for Cloudflare may set both conditions and not know `?module`.
const importers = await Array.fromAsync(glob(["dist/entries/*.js", "dist/election/with-modules/*.js"]));
for (const [condition, query] of Object.entries({ workerd: "", "edge-light": "?module" })) {
  const suffix = `-${condition}.js`;
  for (const name of modules) {
    const imports = `import { provide } from "../../wasm/module.js";\nimport compiled from "../../${name}.wasm${query}";`;
    await writeFile(`dist/generated/modules/${name}${suffix}`, provider(name, imports, "compiled"));
  }
  for (const file of importers) {
    const text = (await readFile(file, "utf8")).replaceAll(/(modules\/\w+)\.js/g, `$1${suffix}`);
    await writeFile(file.replace(".js", suffix), text);
  }
}
