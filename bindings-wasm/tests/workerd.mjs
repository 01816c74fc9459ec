// Starts workerd, the runtime of Cloudflare Workers. The Worker can reach only this machine.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { build } from "esbuild";

/**
 * Bundles `entry` as Wrangler does, serves it until the test `t` ends, and resolves to its URL. `release` is the npm
 * package of workerd. `objects` maps the names of bindings to Durable Object classes. `flags` are
 * compatibility flags.
 */
export async function serve(t, entry, { date, release = "workerd", objects = {}, flags = [] }) {
  const cwd = await mkdtemp(join(tmpdir(), "tenure-workerd-"));
  const bundling = { bundle: true, format: "esm", conditions: ["workerd"], loader: { ".wasm": "copy" } };
  const external = ["node:*", "cloudflare:*"];
  await build({ ...bundling, external, entryPoints: [entry], outfile: join(cwd, "0-main.js") });
  const modules = (await readdir(cwd))
    .toSorted()
    .map((name) => `(name = "${name}", ${name.endsWith(".wasm") ? "wasm" : "esModule"} = embed "${name}")`);
  const classes = Object.values(objects).map(
    (name) => `(className = "${name}", uniqueKey = "${name}", enableSql = true)`,
  );
  const bindings = Object.entries(objects).map(([name, to]) => `(name = "${name}", durableObjectNamespace = "${to}")`);
  await writeFile(
    join(cwd, "config.capnp"),
    `using Workerd = import "/workerd/workerd.capnp";
    const config :Workerd.Config = (
      services = [
        (name = "main", worker = (
          modules = [${modules}],
          compatibilityDate = "${date}",
          compatibilityFlags = ${JSON.stringify(flags)},
          durableObjectNamespaces = [${classes}],
          durableObjectStorage = (localDisk = "disk"),
          bindings = [${bindings}],
        )),
        (name = "disk", disk = (path = "${cwd}", writable = true)),
        (name = "internet", network = (allow = ["127.0.0.1/32"])),
      ],
      sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
    );`,
  );
  const { default: workerd } = await import(release);
  const stdio = ["ignore", "inherit", "inherit", "pipe"];
  const server = spawn(workerd.default ?? workerd, ["serve", "config.capnp", "--control-fd=3"], { cwd, stdio });
  const exited = once(server, "exit");
  t.after(async () => {
    server.kill("SIGKILL");
    await exited;
    await rm(cwd, { recursive: true, force: true });
  });
  const [control] = await Promise.race([once(server.stdio[3], "data"), exited]);
  if (!Buffer.isBuffer(control)) throw new Error(`workerd exited with ${control}`);
  return `http://127.0.0.1:${JSON.parse(control).port}`;
}
