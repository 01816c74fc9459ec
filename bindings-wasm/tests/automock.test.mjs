// Jest's automatic mock copies the methods of a prototype only if `Object.prototype.toString` calls that an Object.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

const packageJson = JSON.parse(readFileSync(new URL("node_modules/tenure/package.json", import.meta.url), "utf8"));

test("the prototypes of every exported class look like plain objects", async () => {
  const paths = Object.keys(packageJson.exports).filter((path) => !path.endsWith(".wasm"));
  const entries = await Promise.all(paths.map((path) => import(`tenure${path.slice(1)}`)));
  const classes = entries.flatMap(Object.entries).filter(([name]) => /^[A-Z]/.test(name));
  assert.ok(classes.some(([name]) => name === "LockManager"));

  const isTagged = (prototype) => Object.prototype.toString.call(prototype) !== "[object Object]";
  assert.deepEqual(
    classes.filter(([, Class]) => isTagged(Class.prototype)).map(([name]) => name),
    [],
  );
});
