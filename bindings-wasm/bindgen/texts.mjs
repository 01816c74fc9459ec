// Moves the dialects' Lua scripts and SQL statements out of the module, into JavaScript that their store imports.
// The module keeps a placeholder of the same length, `{{NAME   }}`, which js/stores/texts.ts expands.
import assert from "node:assert/strict";
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

const MESSAGE_FILES = /(concern|settings|error_codes|error_reply|status|trouble)\.rs$/;

/** A sentence. It is longer than any text that a dialect looks for in a server's reply. */
const MESSAGE = /^(?=(\S* ){5})[^\\{}]{40,}$/;

/** Removes comment lines, empty lines and indentation, as the dialects' macro `compact!` does. */
const compact = (text) => text.replaceAll(/^ *(--.*)?\n|^ +/gm, "");

/** Replaces the files of `folder` that the `modules` contain, and returns a TypeScript module with their texts. */
export async function moveTexts(modules, folder) {
  const found = [];
  for (const name of (await readdir(folder, { recursive: true })).toSorted()) {
    if (!/\.(lua|sql)$/.test(name)) continue;
    const source = await readFile(join(folder, name), "utf8");
    const text = [source, compact(source)].find((form) => modules[0].includes(form));
    if (text) found.push([name, text]);
  }
  return replace(modules, found);
}

/**
 * Does the same for the error messages and warnings of all dialects in `folder`. As plain text they compress better
 * than in the Base64 of an embedded module.
 */
export async function moveMessages(modules, folder) {
  const found = new Set();
  for (const name of (await readdir(folder, { recursive: true })).toSorted()) {
    if (!MESSAGE_FILES.test(name)) continue;
    const [source] = (await readFile(join(folder, name), "utf8")).split("#[cfg(test)]\nmod tests {");
    for (const [, literal] of source.replaceAll(/^ *\/\/.*|'"'/gm, "").matchAll(/"((?:[^"\\]|\\[^])*)"/g)) {
      const text = literal.replaceAll(/\\\n\s*/g, "");
      if (MESSAGE.test(text) && modules[0].includes(text)) found.add(text);
    }
  }
  return replace(
    modules,
    [...found].map((text, index) => [`${index}`, text]),
  );
}

function replace(modules, found) {
  assert.ok(found.length > 0, "the module contains none of the texts");
  // One text may contain another.
  for (const [name, text] of found.toSorted(([, a], [, b]) => b.length - a.length)) {
    const placeholder = `${`{{${name}`.padEnd(Buffer.byteLength(text) - 2)}}}`;
    assert.equal(placeholder.length, Buffer.byteLength(text), `${name} is shorter than its placeholder`);
    for (const module of modules) {
      for (let at; (at = module.indexOf(text)) >= 0;) module.write(placeholder, at);
    }
  }
  return `export const texts: Record<string, string> = ${JSON.stringify(Object.fromEntries(found), null, 2)};\n`;
}
