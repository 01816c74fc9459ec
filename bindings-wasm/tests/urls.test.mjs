// A URL as a store, in the spellings that the Rust library takes.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";

import { inner } from "./inner.mjs";

const { azureBlob, etcd, redis, redlock } = await inner("entries/index");
const { http } = await inner("stores/http/store");
const { normalise } = await inner("stores/spelling");
const { storeFromUrl } = await inner("stores/url");

const ESCAPES = { "\\r": "\r", "\\n": "\n", "\\t": "\t", "\\s": " ", "\\\\": "\\", "\\u{feff}": "\ufeff" };
const table = readFileSync(new URL("../../adapters/store/tests/addresses.tsv", import.meta.url), "utf8");
const cases = [];
let section;
for (const line of table.split("\n")) {
  const [written, expected] = line.split("\t");
  if (expected === undefined) section = /^\[(.*)\]$/.exec(line)?.[1] ?? section;
  else if (!line.startsWith("#")) {
    const input = written.replaceAll(/\\u\{feff\}|\\./g, (escape) => ESCAPES[escape]);
    cases.push({ section, input, expected: expected === "=" ? input : expected });
  }
}

/** Nothing here connects: a store does so at its first request. */
function refusal(input) {
  try {
    storeFromUrl(input, { onWarning() {} });
  } catch (error) {
    assert.ok(error instanceof TypeError, error.stack);
    assert.doesNotMatch(error.message, /secret/);
    return error.message;
  }
  return assert.fail(`${input} was accepted`);
}

const SERVED = /^(rediss?|unix|redlocks?|etcds?|azure-blob(\+http)?):/;

test("addresses of the stores that JavaScript has mean the same as in Rust", () => {
  // etcd's options are read later.
  const served = cases.filter(({ input, expected }) => SERVED.test(expected) && !/^etcd.*\?/i.test(input));
  assert.ok(served.length > 30);
  for (const { input, expected } of served) assert.equal(normalise(input), expected);
});

test("what Rust refuses is refused, for the same reason", () => {
  for (const { section: kind, input, expected } of cases.filter((one) => one.expected.startsWith("!"))) {
    const message = refusal(input);
    // The other words are about stores that JavaScript lacks.
    if (/^(wrapping|ambiguous|redis|stackexchange|etcd|azure)$/.test(kind) && !/cosmos|starts with \//.test(expected)) {
      assert.ok(message.includes(expected.slice(1)), `${input}: ${message}`);
    }
  }
});

test("an address of another store says what to do instead", () => {
  for (const { input, expected } of cases.filter(
    (one) => !one.expected.startsWith("!") && !SERVED.test(one.expected),
  )) {
    const message = refusal(input);
    if (/^postg.*:\/\//i.test(input) && expected.startsWith("postgres:")) assert.match(message, /pg\.Pool/);
    else if (expected.includes("+sentinel")) assert.match(message, /ioredis/);
    else assert.match(message, /redis:\/\/HOST|postgres\(/);
  }
});

test("every store explains the address that `tenure run` gives its command", () => {
  const onThreeServers = (address) => redlock([address, "redis://b", "redis://c"]);
  for (const open of [storeFromUrl, redis, onThreeServers, etcd, azureBlob, http]) {
    assert.throws(() => open("withheld://"), /^TypeError: tenure does not tell its command where the store is/);
  }
});
