// Runs both Workers in workerd, the runtime of Cloudflare Workers.
import { build } from "esbuild";
import { Miniflare, convertV4MiniflareOptions } from "miniflare";

const {
  PORT = 8787,
  REDIS_HOST = "127.0.0.1",
  REDIS_PORT = "6379",
  ENDPOINT_URL = "http://127.0.0.1:3000/locks",
} = process.env;

async function worker(name, options) {
  const modulesRoot = `${import.meta.dirname}/pkg`;
  const { outputFiles } = await build({
    entryPoints: [`${import.meta.dirname}/${name}.js`],
    outdir: modulesRoot,
    write: false,
    bundle: true,
    format: "esm",
    conditions: ["workerd"],
    external: ["cloudflare:*"],
    loader: { ".wasm": "copy" },
  });
  const modules = (extension, type) =>
    outputFiles.filter(({ path }) => path.endsWith(extension)).map(({ path, contents }) => ({ type, path, contents }));
  return {
    name,
    compatibilityDate: "2026-01-01",
    modulesRoot,
    modules: [...modules(".js", "ESModule"), ...modules(".wasm", "CompiledWasm")],
    ...options,
  };
}

const workers = await Promise.all([
  worker("main", { bindings: { REDIS_HOST, REDIS_PORT, ENDPOINT_URL }, serviceBindings: { ENDPOINT: "endpoint" } }),
  worker("endpoint", { durableObjects: { LOCKS: { className: "LockObject", useSQLite: true } } }),
]);
const server = new Miniflare(convertV4MiniflareOptions({ host: "127.0.0.1", port: Number(PORT), cf: false, workers }));
console.log(`Listening on ${await server.ready}`);
