// A Durable Object's class is deployed apart from its clients, so versions meet (L22).
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";

import { serve } from "./workerd.mjs";

/** Where the files are now that the released stores import from the package's top folder. */
const MOVED = {
  "../../abort.js": "../../base/abort.js",
  "../../errors.js": "../../base/errors.js",
  "../../lifetime.js": "../../base/lifetime.js",
  "../../module.js": "../../wasm/module.js",
};

/** Gives the released store the installed package's errors and helpers. */
const helpers = {
  name: "helpers",
  setup(build) {
    const folder = join(import.meta.dirname, "node_modules/tenure/dist/stores/durable-object");
    build.onResolve({ filter: /^\.\.\// }, ({ path, importer }) =>
      importer.endsWith(".ts") ? { path: join(folder, MOVED[path] ?? path) } : undefined,
    );
  },
};

test("Durable Objects of two versions", { timeout: 120_000, concurrency: true }, async (t) => {
  const origin = await serve(t, join(import.meta.dirname, "pages/versions.js"), {
    date: "2026-01-01",
    flags: ["nodejs_compat"],
    plugins: [helpers],
    objects: { LOCKS: "LockObject", OLD: "OldObject", RACING: "RacingObject", DEPLOYED: "Deployed" },
  });
  const titles = {
    rollback: "an old object and an old client see readers as a holder",
    refusal: "an old object refuses a reader, grants nothing, and the error says what to deploy",
    semaphores: "old and new clients share the limit of a semaphore",
    wakeUps: "a new object wakes both kinds of waiter, and with an old one a new waiter polls",
    withoutQueue: "an object without a queue wakes a waiter that asked for an entry",
    mixedFleet: "clients of three versions exclude each other, on objects of three versions",
    racerInQueue: "a released waiter gets its turn between the entries of the queue",
    queueRollback: "a waiter in the queue outlasts a rollback of its object",
  };
  const run = async (body) => assert.equal(await (await fetch(origin, { method: "POST", body })).text(), "ok");
  await Promise.all(Object.entries(titles).map(([name, title]) => t.test(title, () => run(name))));
});
