// Everything that release 0.1.0 exported is still there. types/released.mts checks the types.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { test } from "node:test";

import { build } from "esbuild";

import { apiNames } from "./api-names.mjs";

const require = createRequire(import.meta.url);

const load = {
  import: async (entry) => apiNames(await import(entry)),
  require: (entry) => apiNames(require(entry)),
  // Node cannot run these entry points, so only their exports are read. Their classes are the same.
  async workerd(entry) {
    const { metafile } = await build({
      stdin: { contents: `export * from "${entry}"`, resolveDir: import.meta.dirname },
      bundle: true,
      format: "esm",
      conditions: ["workerd"],
      loader: { ".wasm": "empty" },
      metafile: true,
      write: false,
    });
    assert.ok(Object.keys(metafile.inputs).some((file) => file.endsWith("workerd.js")));
    return Object.values(metafile.outputs)[0].exports;
  },
};

for (const [entry, { conditions, names }] of Object.entries(require("./released/exports.json"))) {
  test(`${entry} keeps its released exports`, async () => {
    assert.ok(existsSync(new URL(import.meta.resolve(entry))));
    for (const condition of conditions) {
      const present = await load[condition](entry);
      const expected = names.filter((name) => condition !== "workerd" || !name.includes("."));
      const missing = expected.filter((name) => !present.includes(name));
      assert.deepEqual(missing, [], `missing with ${condition}`);
    }
  });
}
