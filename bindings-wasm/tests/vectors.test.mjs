// The recorded traces of tests/vectors: the machines give the same outputs here as they gave natively.
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { env } from "node:process";
import { test } from "node:test";

import { Lease } from "tenure";
import { Quorum } from "tenure/quorum";

// Numbers become strings, so that none loses its 64 bits.
const traces = JSON.parse((await readFile(env.TENURE_TRACES, "utf8")).replaceAll(/\d+/g, '"$&"'));

const TOKENS = ["token", "holder", "seen", "got", "guess", "counter"];
const STRINGS = ["waiting", "assurance"];
/** The JavaScript names of fields that have none in Rust. */
const UNNAMED = { term: "term", until: "until", wait: "until", failed: "failure" };

const camelCase = (name) => name.replaceAll(/^.|_./g, (start) => start[1]?.toUpperCase() ?? start.toLowerCase());

/** Converts the `field` of a value from serde's representation to the package's. */
function convert(value, field, parent) {
  if (value === null) return undefined;
  if (typeof value === "boolean") return value;
  if (Array.isArray(value)) return value.reduce((bits, byte) => (bits << 8n) | BigInt(byte), 0n);
  if (typeof value === "string") {
    if (TOKENS.includes(field)) return BigInt(value);
    if (/^\d/.test(value)) return BigInt(value) === 2n ** 64n - 1n ? Infinity : Number(value);
    return STRINGS.includes(field) || parent === "lost" ? camelCase(value) : { kind: camelCase(value) };
  }
  if ("secs" in value) {
    const micros = BigInt(value.secs) * 1_000_000n + BigInt(value.nanos) / 1_000n;
    return micros >= 2n ** 64n - 1n ? Infinity : Number(micros);
  }
  const [[variant, content]] = Object.entries(value);
  if (!/^[A-Z]/.test(variant)) return fields(value);
  const kind = camelCase(variant);
  const isNamed = content?.constructor === Object && !("secs" in content) && /^[a-z]/.test(Object.keys(content)[0]);
  return { kind, ...fields(isNamed ? content : { [UNNAMED[kind]]: content }, kind) };
}

function fields(object, parent) {
  const entry = ([name, value]) => [name === "kind" ? "request" : camelCase(name), convert(value, name, parent)];
  return Object.fromEntries(Object.entries(object).map(entry));
}

function replay([version, kind, config, instance, steps]) {
  assert.equal(version, "1", "another version of the format");
  const settings = [convert(config), Number(instance)];
  const machine = kind === "0" ? new Lease(...settings) : new Quorum(kind === "1" ? 3 : 5, ...settings);
  let outputs = 0;
  for (const [now, input, expected] of steps) {
    // A number counts microseconds exactly for 285 years. One trace has a clock that goes beyond.
    if (now > Number.MAX_SAFE_INTEGER) return { outputs, cut: 1 };
    machine.handle(Number(now), convert(input));
    for (const output of expected) assert.deepEqual(machine.poll(), convert(output));
    outputs += expected.length;
  }
  return { outputs, cut: 0 };
}

for (const kind of ["lease", "quorum"]) {
  test(`recorded traces of ${kind}`, () => {
    const replayed = traces[kind].map(replay);
    const sum = (what) => replayed.reduce((total, trace) => total + trace[what], 0);
    assert.ok(sum("outputs") > 1_000, `${sum("outputs")} outputs`);
    assert.ok(sum("cut") <= 1, `${sum("cut")} traces were cut short`);
  });
}
