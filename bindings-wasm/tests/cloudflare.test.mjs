// Durable Objects, and Redis over TCP, inside workerd. The Worker can reach only this machine.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { fileURLToPath } from "node:url";

import { build } from "esbuild";
import workerd from "workerd";

import { cases } from "./behaviour/cases.mjs";
import { groupCases, periodCases, readerCases } from "./behaviour/sharing.mjs";
import { folder, startRedis } from "./servers.mjs";

const cwd = folder();
await build({
  entryPoints: [fileURLToPath(new URL("pages/durable-object.js", import.meta.url))],
  bundle: true,
  format: "esm",
  conditions: ["workerd"],
  external: ["node:*"],
  loader: { ".wasm": "copy" },
  outdir: cwd,
});
const modules = readdirSync(cwd)
  .toSorted()
  .map((name) => `(name = "${name}", ${name.endsWith(".wasm") ? "wasm" : "esModule"} = embed "${name}")`);
writeFileSync(
  join(cwd, "config.capnp"),
  `using Workerd = import "/workerd/workerd.capnp";
  const config :Workerd.Config = (
    services = [
      (name = "main", worker = (
        modules = [${modules}],
        compatibilityDate = "2026-01-01",
        compatibilityFlags = ["nodejs_compat"],
        durableObjectNamespaces = [
          (className = "LockObject", uniqueKey = "locks", enableSql = true),
          (className = "KeyValueLockObject", uniqueKey = "key-value"),
          (className = "Orders", uniqueKey = "orders", enableSql = true),
        ],
        durableObjectStorage = (localDisk = "disk"),
        bindings = [
          (name = "LOCKS", durableObjectNamespace = "LockObject"),
          (name = "KEY_VALUE", durableObjectNamespace = "KeyValueLockObject"),
          (name = "ORDERS", durableObjectNamespace = "Orders"),
          (name = "REDIS", text = "${(await startRedis()).url}"),
        ],
      )),
      (name = "disk", disk = (path = "${folder()}", writable = true)),
      (name = "internet", network = (allow = ["127.0.0.1/32"])),
    ],
    sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
  );`,
);
const stdio = ["ignore", "inherit", "inherit", "pipe"];
const server = spawn(workerd.default ?? workerd, ["serve", "config.capnp", "--control-fd=3"], { cwd, stdio });
after(() => server.kill("SIGKILL"));
const { port } = JSON.parse((await Promise.race([once(server.stdio[3], "data"), once(server, "exit")]))[0]);

function inWorker(title, request) {
  test(title, { timeout: 60_000 }, async () => {
    const response = await fetch(`http://127.0.0.1:${port}`, { method: "POST", body: JSON.stringify(request) });
    assert.equal(await response.text(), "ok");
  });
}

// All cases share one thread of workerd, so starting them together delays requests past their timeouts.
describe("in workerd", { concurrency: 12 }, () => {
  for (const store of ["sqlite", "keyValue", "redis"]) {
    for (const name of Object.keys({ ...cases, ...groupCases, ...periodCases, ...readerCases }))
      inWorker(`${store}: ${name}`, { store, name });
  }
  inWorker("a fence in an object's storage rejects an older holder", { name: "fence" });
  inWorker("a lease, its token and its waiter survive a reset of the object", { name: "reset" });
  inWorker("the record of a period survives a reset of its object, and a subclass can change it", { name: "record" });
  inWorker("each reader has its own TTL, and a full list makes the next one wait", { name: "readerList" });
  inWorker("a wrong binding or request is refused", { name: "misuse" });
});
