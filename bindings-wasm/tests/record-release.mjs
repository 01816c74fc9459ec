// Records the new exports and all types of the installed package: node record-release.mjs FOLDER
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { argv } from "node:process";

import { apiNames } from "./api-names.mjs";

const installed = join(import.meta.dirname, "node_modules/tenure");
const read = (file) => readFileSync(join(installed, file), "utf8");
const resolve = (from, path) => posix.join(posix.dirname(from), path.replace(/\.js$/, ".d.ts"));
const all = (text, pattern) => [...text.matchAll(pattern)].map((match) => match[1]);

function write(file, text) {
  mkdirSync(dirname(join(argv[2], file)), { recursive: true });
  writeFileSync(join(argv[2], file), text);
}

/** The classes that functions take as arguments, and the entry points that export them. */
const ARGUMENT_CLASSES = { HeldLease: "tenure", LockManager: "tenure", Ticket: "tenure/ticket" };

/** A program passes instances of the installed classes, never of their recorded copies. */
function withInstalledArguments(text) {
  const qualify = (word) =>
    Object.hasOwn(ARGUMENT_CLASSES, word) ? `import("${ARGUMENT_CLASSES[word]}").${word}` : word;
  return text.replaceAll(/^export declare function \w+\([^()]*\)/gm, (head) => head.replaceAll(/\w+/g, qualify));
}

/** The declaration files, without comments. A private member would make a class incompatible with its own copy. */
const copied = new Map();
function copy(file) {
  if (copied.has(file)) return;
  const text = read(file).replaceAll(/^ *(\/\*\*[^]*?\*\/|#private;|private .*)\n/gm, "");
  copied.set(file, text);
  write(file, withInstalledArguments(text));
  for (const path of all(text, /(?:from |import[ (])"(\.[^"]+)"/g)) copy(resolve(file, path));
}

function exportedNames(file) {
  const text = copied.get(file);
  return [
    ...all(text, /^export (?:type )?\{([^}]*)\}/gm).flatMap((list) => all(list, /(\w+) *(?:,|$)/g)),
    ...all(text, /^export (?:type|interface) (\w+)/gm),
    ...all(text, /^export (?:type )?\* from "(.*)"/gm).flatMap((path) => exportedNames(resolve(file, path))),
  ];
}

const releases = join(import.meta.dirname, "../../tests/released");
const earlier = readdirSync(releases)
  .map((release) => join(releases, release, "npm/exports.json"))
  .filter((file) => existsSync(file))
  .map((file) => JSON.parse(readFileSync(file, "utf8")));

/** Leaves out the names that an earlier release lists for `entry` under all of these conditions. */
function addedNames(entry, conditions, module) {
  const covering = earlier.filter((release) => conditions.every((one) => release[entry]?.conditions.includes(one)));
  return apiNames(module).filter((name) => !covering.some((release) => release[entry].names.includes(name)));
}

const exports = {};
for (const [path, conditions] of Object.entries(JSON.parse(read("package.json")).exports)) {
  const entry = posix.join("tenure", path);
  if (typeof conditions === "string") {
    exports[entry] = { conditions: [], names: [] };
    continue;
  }
  const [declarations, module] = [posix.normalize(conditions.import.types), await import(entry)];
  copy(declarations);
  const types = exportedNames(declarations).filter((name) => !(name in module));
  const isGeneric = (name) => [...copied.values()].some((text) => RegExp(`(type|interface|class) ${name}<`).test(text));
  const [generic, plain] = [types.filter(isGeneric), types.filter((name) => !isGeneric(name))];
  const names = addedNames(entry, Object.keys(conditions), module);
  exports[entry] = { conditions: Object.keys(conditions), names, declarations, plain, generic };
}
write("exports.json", `${JSON.stringify(exports, null, 2)}\n`);
write("package.json", '{ "type": "module" }\n');
