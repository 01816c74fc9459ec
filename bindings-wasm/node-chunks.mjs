// Joins the compiled files into a few chunks for Node, where opening a file takes longer than parsing it. Bundlers get
// the single files through the condition `module`, because they can leave out more of those.
import { readFile, readdir } from "node:fs/promises";
import { createRequire } from "node:module";
import { join, relative, sep } from "node:path";

/** The folder of each format. It has one copy of every file, so that all entry points share classes and state. */
const FOLDERS = { es: "dist/node", cjs: "dist/cjs/node" };

/** The first pattern that matches a file names its chunk. Rollup groups the others by the entry points that use them. */
const CHUNKS = [
  [/^stores\/redis\//, "redis"],
  [/^(stores\/postgres|fenced)\//, "postgres"],
  [/^stores\/(azure|page-blob|etcd|durable-object\/|memory|url)/, "other-stores"],
  [
    /^(base|runtime|wasm|lease|pool|waiting|sharing|manager|election)\/|^(stores\/[\w-]+|common|generated\/version)\.js$/,
    "locks",
  ],
];

/** Writes the chunks for the files in dist/. `nodeModules` is the folder that has Rollup. */
export async function writeNodeChunks(nodeModules) {
  const { rollup } = createRequire(join(nodeModules, "index.js"))("rollup");
  const entries = (await readdir("dist/entries")).filter((file) => file.endsWith(".js"));
  const bundle = await rollup({
    input: [...entries.sort().map((file) => `dist/entries/${file}`), "dist/slim.js"],
    external: /^node:/,
    treeshake: false,
    plugins: [{ name: "defer-election-modules", transform: deferElectionModules }],
    onwarn({ message }) {
      throw new Error(`cannot build the chunks for Node: ${message}`);
    },
  });

  for (const [format, dir] of Object.entries(FOLDERS)) {
    await bundle.write({
      format,
      dir,
      manualChunks: chunkOf,
      onlyExplicitManualChunks: false,
      chunkFileNames: "chunks/[name].js",
      minifyInternalExports: false,
      generatedCode: { preset: "es2015", symbols: false },
      esModule: true,
      // Jest cannot run `import()` in CommonJS.
      dynamicImportInCjs: false,
    });
  }
  await bundle.close();
}

/** Makes a store's entry point load the WebAssembly modules of its `Election` at the first election, not at the start. */
async function deferElectionModules(code) {
  const [statement, file] = /^export \{ Election \} from "\.\.\/(election\/with-modules\/.*)";$/m.exec(code) ?? [];
  if (!statement) return undefined;

  const modules = (await readFile(`dist/${file}`, "utf8")).match(/generated\/modules\/\w+\.js/g);
  const loaders = modules.map((module) => `() => import("../${module}")`);
  const statements = [
    'import { Election as Class } from "../election/election.js";',
    'import { withDeferredModules } from "../election/deferred-modules.js";',
    // A bundler that gets the chunks can drop the modules with this call.
    `export const Election = /* @__PURE__ */ withDeferredModules(Class, [${loaders}]);`,
  ];
  return code.replace(statement, statements.join("\n"));
}

function chunkOf(file) {
  const path = relative("dist", file).replaceAll(sep, "/");
  // Loading a WebAssembly module registers it, so only the entry points that need it may do so.
  const [, module] = /^generated\/modules\/(\w+)/.exec(path) ?? [];
  if (module) return `${module}-wasm`;

  // `tenure/slim` needs this glue without its module. Any other glue joins the module that imports it.
  if (path === "generated/glue/tenure.js") return "tenure-glue";
  return CHUNKS.find(([pattern]) => pattern.test(path))?.[1];
}
