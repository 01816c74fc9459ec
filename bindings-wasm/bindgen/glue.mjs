// Makes TypeScript modules of the glue that wasm-bindgen generated.
import assert from "node:assert/strict";

/** Declares the `functions` of all modules as one type. */
export function bindingsType(functions) {
  return `// @ts-nocheck
declare namespace generated {
${functions}
export function initSync(options: { module: WebAssembly.Module }): { memory: WebAssembly.Memory };
}

export type Bindings = typeof generated;
`;
}

/** Wraps the script `glue` in a function, so that each call has an instance of its own (see js/wasm/module.ts). */
export function factory(glue) {
  return `// @ts-nocheck
import type { Bindings } from "../glue.js";

export function createBindings(host: object): Bindings {
// The glue would look for its own <script> element, to fetch the module from beside it.
const document = undefined;
// Finalizers are slow, and are not needed: an instance is collected as a whole.
const FinalizationRegistry = undefined;
${withoutHashes(withoutLoaders(glue))}
return wasm_bindgen;
}
`;
}

/** Checks that `glue` can serve the smaller module for which `subset` was generated. */
export function assertServes(glue, subset) {
  const imports = subset.match(/^ {12}__wb\w+: function[^]*?^ {12}\},$/gm);
  const exports = subset.match(/\bwasm\.\w+[.(;]/g);
  assert.ok(imports && exports, "the layout of wasm-bindgen's output has changed");
  for (const text of [...imports, ...exports]) {
    assert.ok(glue.includes(text), `the two modules need different glue:\n${text}`);
  }
}

/** Gives the imports the names that src/main.rs has given them in the module. */
function withoutHashes(glue) {
  return glue.replaceAll(/\b__wbg_(\w+)_[\da-f]{16}\b/g, "$1");
}

/**
 * Replaces the functions that load a module with one that only instantiates it. They would try to compile a module from
 * another realm again, and Next.js reports their `WebAssembly.instantiate` in an edge route.
 */
function withoutLoaders(glue) {
  const loaders = /^ {4}async function __wbg_load\([^]*^ {4}return Object\.assign\(__wbg_init, .*$/m;
  assert.match(glue, loaders, "the layout of wasm-bindgen's output has changed");
  const initSync = "({ module }) => __wbg_finalize_init(new WebAssembly.Instance(module, __wbg_get_imports()), module)";
  return glue.replace(loaders, `    return { ...exports, initSync: ${initSync} };`);
}
