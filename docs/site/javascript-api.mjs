// Prints the npm package's exports as Markdown, from its built declarations: node javascript-api.mjs PACKAGE
import { readFileSync } from "node:fs";
import { dirname, join, posix } from "node:path";
import { argv } from "node:process";

const read = (file) => readFileSync(file, "utf8");
const resolve = (from, path) => join(dirname(from), path.replace(/\.js$/, ".d.ts"));

const COMMENT = String.raw`/\*\*(?:(?!\*/)[^])*\*/`;
const START = String.raw`export (?:declare )?(?:abstract )?(?:class|function|interface|type|const) (\w+).*`;
/** A top-level declaration as tsc prints it. Further lines are indented, start with a bracket, or belong to a union. */
const DECLARATION = RegExp(String.raw`^(?:${COMMENT}\n)?${START}(?:\n[ {}\])|"].*|\n${COMMENT}(?=\n *[{|"]))*`, "gm");
const PRIVATE = RegExp(String.raw`^ *(?:${COMMENT}\n *)?(?:#private;|private .*)\n`, "gm");

/** Maps each name that a file exports to its declarations. A name that it only imports and renames is left out. */
function exportsOf(file) {
  const [text, found] = [read(file), new Map()];
  for (const [, path] of text.matchAll(/^export (?:type )?\* from "(.*)"/gm)) {
    for (const [name, declaration] of exportsOf(resolve(file, path))) found.set(name, declaration);
  }
  for (const [, names, path] of text.matchAll(/^export (?:type )?\{([^}]*)\} from "(.*)"/gm)) {
    const theirs = exportsOf(resolve(file, path));
    for (const [, name, alias] of names.matchAll(/(?:type )?(\w+)(?: as (\w+))?/g)) {
      if (!theirs.has(name)) throw new Error(`${file}: cannot find the declaration of ${name}`);
      found.set(alias ?? name, theirs.get(name));
    }
  }
  // A file may import a name under another, to export it again under its own.
  for (const [, name, local, path] of text.matchAll(/^import \{ (\w+) as (\w+) \} from "(.*)"/gm)) {
    if (text.includes(`export { ${local} as ${name} };`)) found.set(name, exportsOf(resolve(file, path)).get(name));
  }
  const own = new Map();
  for (const [declaration, name] of text.matchAll(DECLARATION)) {
    if (/^export type/m.test(declaration) && !declaration.endsWith(";")) throw new Error(`${file}: ${name} is cut off`);
    own.set(name, [...(own.get(name) ?? []), declaration]);
  }
  for (const [name, overloads] of own) found.set(name, overloads.join("\n"));
  return found;
}

/** Each declaration with its name, and the entry points that export it. */
const declared = new Map();
for (const [path, conditions] of Object.entries(JSON.parse(read(join(argv[2], "package.json"))).exports)) {
  if (typeof conditions === "string") continue;
  for (const [name, declaration] of exportsOf(join(argv[2], conditions.import.types))) {
    if (!declared.has(declaration)) declared.set(declaration, { name, entries: [] });
    declared.get(declaration).entries.push(posix.join("tenure", path));
  }
}

const kindOf = (text) =>
  /^export declare (?:abstract )?class/m.test(text) ? "Classes" : /^export declare/m.test(text) ? "Functions" : "Types";
const sorted = [...declared].toSorted(([, a], [, b]) => a.name.localeCompare(b.name, "en"));
for (const kind of ["Classes", "Functions", "Types"]) {
  const members = sorted.filter(([text]) => kindOf(text) === kind);
  console.log(`## ${kind}\n`);
  for (const [text, { name, entries }] of members) {
    const common = entries.includes("tenure/redis") && entries.includes("tenure/memory");
    const from = common ? "`tenure` and each store's entry point" : entries.map((it) => `\`${it}\``).join(", ");
    const code = text.replaceAll(PRIVATE, "");
    console.log(`### \`${name}\`\n\nExported by ${from}.\n\n\`\`\`\`typescript\n${code}\n\`\`\`\`\n`);
  }
}
