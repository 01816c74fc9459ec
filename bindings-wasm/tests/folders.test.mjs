// The folders of js/ import each other in one direction, which ARCHITECTURE.md shows, and its files in no cycle.
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join, posix } from "node:path";
import { test } from "node:test";

const source = join(import.meta.dirname, "../js");
const files = readdirSync(source, { recursive: true }).filter((file) => /^(?!generated\/).*\.ts$/.test(file));

/** Returns the row of each folder and top file in the page's table. The first row is 0. */
function documentedRows() {
  const page = readFileSync(join(source, "../../ARCHITECTURE.md"), "utf8");
  const section = page.split("\n## ").find((text) => text.startsWith("The npm package"));
  const firstCells = section.match(/^\| `[^|]*/gm);
  return new Map(firstCells.flatMap((cell, row) => cell.match(/(?<=`)[\w./-]+(?=`)/g).map((name) => [name, row])));
}

/** Returns a file's folder, as in `stores/`, or its name if it is at the top. */
const placeOf = (file) => /^[^/]+\/?/.exec(file)[0];

/** Returns the files that a file imports or exports from, with or without `type`. */
function importsOf(file) {
  const paths = readFileSync(join(source, file), "utf8").matchAll(/\b(?:from |import ?\(?)"(\.[^"]+)\.js"/g);
  const imported = Array.from(paths, ([, path]) => posix.join(posix.dirname(file), `${path}.ts`));
  return imported.filter((path) => !path.startsWith("generated/"));
}

test("the page lists every folder and top file, and at most twelve files are at the top", () => {
  assert.deepEqual(new Set(documentedRows().keys()), new Set(files.map(placeOf)));
  assert.ok(files.filter((file) => !file.includes("/")).length <= 12);
});

test("a file imports only from its own folder and from rows below it", () => {
  const rows = documentedRows();
  const imports = files.flatMap((from) => importsOf(from).map((to) => ({ from, to })));
  assert.ok(imports.length > files.length, "the imports were not found");

  const between = imports.filter(({ from, to }) => placeOf(from) !== placeOf(to));
  const upwards = between.filter(({ from, to }) => !(rows.get(placeOf(to)) > rows.get(placeOf(from))));
  assert.deepEqual(upwards, []);
});

test("no files import each other in a cycle, even for a type", () => {
  const cycles = [];
  const visited = new Set();
  function visit(file, importers) {
    if (importers.includes(file)) cycles.push([...importers.slice(importers.indexOf(file)), file].join(" -> "));
    if (visited.has(file)) return;

    visited.add(file);
    for (const imported of new Set(importsOf(file))) visit(imported, [...importers, file]);
  }

  for (const file of files) visit(file, []);
  assert.deepEqual(cycles, []);
});
