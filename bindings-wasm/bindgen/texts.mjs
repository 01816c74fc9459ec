// Moves the dialects' Lua scripts and SQL statements out of the module, into JavaScript that their store imports.
// The module keeps a placeholder of the same length, `{{NAME   }}`, which js/stores/texts.ts expands.
import assert from "node:assert/strict";
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

/** Removes comment lines, empty lines and indentation, as the dialects' macro `compact!` does. */
const compact = (text) => text.replaceAll(/^ *(--.*)?\n|^ +/gm, "");

/** Replaces the files of `folder` that `module` contains, and returns a TypeScript module with their texts. */
export async function moveTexts(module, folder) {
  const found = [];
  for (const name of (await readdir(folder, { recursive: true })).toSorted()) {
    if (!/\.(lua|sql)$/.test(name)) continue;
    const source = await readFile(join(folder, name), "utf8");
    const text = [source, compact(source)].find((form) => module.includes(form));
    if (text) found.push([name, text]);
  }
  assert.ok(found.length > 0, `the module contains no file of ${folder}`);
  // One text may contain another.
  for (const [name, text] of found.toSorted(([, a], [, b]) => b.length - a.length)) {
    const placeholder = `${`{{${name}`.padEnd(Buffer.byteLength(text) - 2)}}}`;
    assert.equal(placeholder.length, Buffer.byteLength(text), `${name} is shorter than its placeholder`);
    for (let at; (at = module.indexOf(text)) >= 0; ) module.write(placeholder, at);
  }
  return `export const texts: Record<string, string> = ${JSON.stringify(Object.fromEntries(found), null, 2)};\n`;
}
