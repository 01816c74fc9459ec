// Everything that a release exported is still there. types/released.mts checks the types of the first one.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { execPath } from "node:process";
import { test } from "node:test";
import { promisify } from "node:util";

import { build } from "esbuild";

import { apiNames } from "./api-names.mjs";

const require = createRequire(import.meta.url);

const load = {
  import: async (entry) => apiNames(await import(entry)),
  require: (entry) => apiNames(require(entry)),
};

/** Node cannot run the entry points of edge runtimes, so only their exports are read. Their classes are the same. */
async function bundledExports(entry, condition) {
  const { metafile } = await build({
    stdin: { contents: `export * from "${entry}"`, resolveDir: import.meta.dirname },
    bundle: true,
    format: "esm",
    conditions: [condition],
    external: ["node:*"],
    loader: { ".wasm": "empty" },
    metafile: true,
    write: false,
  });
  assert.ok(Object.keys(metafile.inputs).some((file) => file.endsWith(`${condition}.js`)));
  return Object.values(metafile.outputs)[0].exports;
}

/** Compiles only if each value of `entry` can replace the released one, and each type keeps its members. */
function typeCheck(entry, { declarations, plain, generic }) {
  return `import type * as New from "${entry}";
    import type * as Old from "./released/${declarations.replace(/\.d\.ts$/, ".js")}";
    export type { ${generic.join(", ")} } from "${entry}";
    type Fits<Now extends Before, Before> = [Now, Before];
    export type Values = Fits<typeof New, typeof Old>;
    export type Types = [
      ${plain.map((name) => `Fits<New.${name}, Old.${name}>, Fits<keyof Old.${name}, keyof New.${name}>,`).join("\n")}
      ${plain.map((name) => `Fits<Extract<Old.${name}, string>, New.${name}>,`).join("\n")}
    ];`;
}

async function compile(t, sources, folder) {
  // Inside this package, so that "tenure" resolves.
  const project = mkdtempSync(join(import.meta.dirname, ".types-"));
  t.after(() => rmSync(project, { recursive: true }));
  cpSync(folder, join(project, "released"), { recursive: true });
  sources.forEach((text, index) => writeFileSync(join(project, `${index}.mts`), text));
  writeFileSync(join(project, "tsconfig.json"), '{ "extends": "../types/tsconfig.json", "include": ["*.mts"] }');
  const tsc = join(import.meta.dirname, "../node_modules/typescript/bin/tsc");
  await promisify(execFile)(execPath, [tsc, "--project", project]).catch(({ stdout }) => assert.fail(stdout));
}

const releases = join(import.meta.dirname, "../../tests/released");
for (const release of readdirSync(releases).filter((name) => !name.includes("."))) {
  const folder = join(releases, release, "npm");
  const entries = Object.entries(require(join(folder, "exports.json")));
  for (const [entry, { conditions, names }] of entries) {
    test(`${entry} keeps the exports of ${release}`, async () => {
      assert.ok(existsSync(new URL(import.meta.resolve(entry))));
      for (const condition of conditions) {
        const present = await (load[condition]?.(entry) ?? bundledExports(entry, condition));
        const expected = names.filter((name) => condition in load || !name.includes("."));
        const missing = expected.filter((name) => !present.includes(name));
        assert.deepEqual(missing, [], `missing with ${condition}`);
      }
    });
  }
  const typed = entries.filter(([, { declarations }]) => declarations);
  const sources = typed.map(([entry, listing]) => typeCheck(entry, listing));
  if (sources.length > 0) test(`the types of ${release} are kept`, (t) => compile(t, sources, folder));
}
