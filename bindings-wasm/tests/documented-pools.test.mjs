// A `pg` pool emits `error` when the server closes an idle connection. Without a listener, Node then exits.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

const ROOT = join(import.meta.dirname, "../..");

/** What users copy from: every page, the examples, and the package's comments and messages. */
const SOURCES = ["*.md", "*.html", "*.js", "*.mjs", "*.cjs", "*.ts", "*.mts", ":!bindings-wasm/tests", ":!tests"];

/** A pool's creation, with the variable that gets it. `new pg.Pool(…)` only names the class. */
const CREATION = /(?:([\w.]+)\s*=\s*)?new (?:\w+\.)?Pool(\((?!…)(?:[^()]|\([^()]*\))*\))/g;

/** Returns the pools in `text` that get no listener at once, or later in the same code block. */
function unguardedPools(text) {
  const isGuarded = ({ 0: creation, 1: variable, index }) => {
    const [rest] = text.slice(index + creation.length).split("```");
    return /^\s*\.on\("error", /.test(rest) || (variable && rest.includes(`${variable}.on("error", `));
  };
  return [...text.matchAll(CREATION)].filter((match) => !isGuarded(match)).map(([creation]) => creation);
}

test("a pool without a listener is found", () => {
  const unguarded = [
    "const pool = new pg.Pool({ connectionString: url() });",
    "postgres(new Pool());",
    'const pool = new pg.Pool();\nother.on("error", log);',
    'const pool = new pg.Pool();\n```\n```js\npool.on("error", log);',
  ];
  for (const text of unguarded) assert.equal(unguardedPools(text).length, 1, text);
});

test("every documented pg pool has a listener for errors", () => {
  const listing = execFileSync("git", ["ls-files", "-z", "--", ...SOURCES], { cwd: ROOT, encoding: "utf8" });
  const paths = listing.split("\0").filter((path) => path && existsSync(join(ROOT, path)));
  assert.ok(paths.includes("docs/stores/javascript.md"));

  const poolsIn = (path) => unguardedPools(readFileSync(join(ROOT, path), "utf8")).map((pool) => `${path}: ${pool}`);
  assert.deepEqual(paths.flatMap(poolsIn), []);
});
