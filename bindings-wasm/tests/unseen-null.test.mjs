// A callback that cannot see `null` in place of a lease is not called with it.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, memory } from "tenure";

const limit = { timeout: 60_000 };
const DAY = 86_400_000;
const due = Date.now();

/** These are text, which a formatter leaves as it is. Each calls `ran`. */
const CANNOT_SEE = [
  "() => ran()",
  "async()=>ran()",
  "(/* lease (unused) */) => ran()",
  "( // lease\n) => ran()",
  "() => ran(arguments)",
  "() => [1].map((lease) => ran(lease))",
  "function(){return ran()}",
  "async function named ( ) { /* no arguments */ return ran() }",
  "function () { return ran('no arguments', \"[native code]\") }",
  "function () { return ran(`no arguments\n${1} or arguments`) }",
  "function () { return ran({ arguments: 1, ...{ a: 1, arguments : 2 } }.arguments, ran?.arguments_) }",
  "function () { const $arguments = 1; return ran($arguments) }",
  "({ async run() { return ran() } }).run",
  "({ 'run(lease)'() { return ran() } })['run(lease)']",
  "({ [String('run')]() { return ran() } }).run",
  "new (class { #run() { return ran() } run = this.#run })().run",
];

const CAN_SEE = [
  "lease=>ran(lease)",
  "async lease => ran(lease)",
  "(...all) => ran(...all)",
  "async(e=String())=>ran(e)",
  "(/* () */ lease = 1) => ran(lease)",
  "(...[lease]) => ran(lease)",
  "(...{ 0: lease }) => ran(lease)",
  "function(){return ran(arguments[0])}",
  "function(){return ran(...arguments)}",
  "function () { return ran.apply(this, arguments) }",
  "function () { return ran(true ? arguments[0] : 1) }",
  "function () { `http://host`; return ran(arguments[0]) }",
  "function () { return `it's ${ran(arguments[0])}, isn't it` && 'result' }",
  "({ async run(lease = 1) { return ran(lease) } }).run",
  "({ [String()](lease = 1) { return ran(lease) } })['']",
  "((lease) => ran(lease)).bind(null)",
  "new Proxy((lease) => ran(lease), {})",
  "Object.defineProperty(lease => (String(), ran(lease)), 'length', { value: 0 })",
];

const HIDDEN = ["(() => ran()).bind(null)", "((...all) => ran(...all)).bind(null)", "new Proxy(() => ran(), {})"];

function setUp() {
  const warnings = [];
  return { warnings, locks: new LockManager(memory(), { onWarning: (text) => warnings.push(text) }) };
}

/** Requests a held lock twice with the callback `source`. */
async function whileHeld(source) {
  const { locks, warnings } = setUp();
  const calls = [];
  const ran = (lease) => {
    calls.push(lease);
    return "result";
  };
  const callback = new Function("ran", `return ${source}`)(ran);

  const attempt = () => locks.request("job", { ifAvailable: true }, callback);
  const result = await locks.request("job", () => attempt().then(attempt));
  return { result, calls, warnings };
}

test("a callback that cannot see null is not called, and gets no warning", limit, async () => {
  for (const source of CANNOT_SEE) {
    assert.deepEqual(await whileHeld(source), { result: null, calls: [], warnings: [] }, source);
  }
});

test("a callback that can see null gets it, whatever its length", limit, async () => {
  for (const source of CAN_SEE) {
    assert.deepEqual(await whileHeld(source), { result: "result", calls: [null, null], warnings: [] }, source);
  }
});

test("a bound or proxied function of length 0 is not called, and gets one warning", limit, async () => {
  for (const source of HIDDEN) {
    const { result, calls, warnings } = await whileHeld(source);
    assert.deepEqual([result, calls, warnings.length], [null, [], 1], source);
    assert.match(warnings[0], /"job" was not called .* bound or proxied/);
  }
});

test("a job without parameters runs once in its period", limit, async () => {
  for (const options of [{ oncePer: DAY, due }, { atLeast: DAY }, { period: { start: due, end: due + DAY } }]) {
    for (const [method, names] of Object.entries({ request: "job", requestAll: ["job", "data"] })) {
      const { locks, warnings } = setUp();
      let runs = 0;
      const run = () => locks[method](names, options, async () => ++runs);
      assert.deepEqual([await run(), await run(), runs, warnings], [1, null, 1, []]);
    }
  }
});

test("a reader, a permit and a multi-lock without parameters run only with the lock", limit, async () => {
  for (const [method, names, options] of [
    ["request", "job", { mode: "shared" }],
    ["request", "job", { limit: 2 }],
    ["requestAll", ["data", "job"], {}],
  ]) {
    const { locks } = setUp();
    const attempt = () => locks[method](names, { ...options, ifAvailable: true }, () => "ran");
    assert.deepEqual([await locks.request("job", attempt), await attempt()], [null, "ran"]);
  }
});
