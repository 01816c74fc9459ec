// Records the exports and types of the installed package: node record-release.mjs FOLDER
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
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

/** The declaration files, without comments. A private member would make a class incompatible with its own copy. */
const copied = new Map();
function copy(file) {
  if (copied.has(file)) return;
  const text = read(file).replaceAll(/^ *(\/\*\*[^]*?\*\/|#private;|private .*)\n/gm, "");
  copied.set(file, text);
  write(file, text);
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
  exports[entry] = { conditions: Object.keys(conditions), names: apiNames(module), declarations, plain, generic };
}
write("exports.json", `${JSON.stringify(exports, null, 2)}\n`);
write("package.json", '{ "type": "module" }\n');
