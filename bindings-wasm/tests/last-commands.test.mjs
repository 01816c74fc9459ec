// The Redis store repeats its usual commands and reads their usual replies without the dialect. Both must agree with it.
import assert from "node:assert/strict";
import { test } from "node:test";

import { inner } from "./inner.mjs";
import { between, chance, forSeeds, oneOf } from "./simulation/time.mjs";

await inner("entries/redis");
const { firstMessage, run } = await inner("stores/converse");
const { LastCommands, usualReply } = await inner("stores/redis/last-commands");

const STEPS = 200;

const NAME_PARTS = ["a", "order:7", "{", "}", " ", "\r\n", "\0", "ü", "🔒", "\ud800", "_", "__tenure", ":", "1:"];
const TERMS = [1, 999, 1_000, 1_999, 30_000_500, 1_000.5, 1_999.9, 2 ** 53 - 1, 2 ** 53 + 2, 2 ** 63, Infinity];
const SENIORITIES = [undefined, { id: 0n, ageMs: 0, reserves: false }, { id: 7n, ageMs: 500, reserves: true }];
const TOKENS = ["0", "1", "007", "-1", "+1", "1.0", "1e3", "0x1", "١", "", `${2n ** 63n - 1n}`, `${2n ** 63n}`];

const repeat = (count, part) => Array.from({ length: count }, part).join("");
const digits = (count, radix) => repeat(count, () => between(0, radix - 1).toString(radix));

function anyKeyspace() {
  const prefix = chance(0.2) ? oneOf("app:", "{app}:") : "";
  return { prefix, clock: chance(0.5), cluster: chance(0.2), quorum: false, client: chance(0.2) ? 9n : undefined };
}

/** Returns a question, which often shares its name, TTL or seniority with the `previous` one. */
function anyQuestion(previous) {
  const nonce = BigInt(`0x${digits(between(1, 32), 16)}`);
  const kind = oneOf("acquire", "acquire", "release", "release", "renew", "enqueue", "claim", "unwatch");
  const term = previous && chance(0.95) ? previous.request.term : oneOf(30_000_000, oneOf(...TERMS));
  const newName = chance(0.05)
    ? nonce.toString(16).padStart(32, "0")
    : repeat(between(0, 4), () => oneOf(...NAME_PARTS));
  return {
    name: previous && chance(0.3) ? previous.name : newName,
    request: { kind, nonce, term, block: false },
    seniority: previous && chance(0.95) ? previous.seniority : oneOf(...SENIORITIES),
  };
}

function anyAnswer() {
  const token = chance(0.7) ? digits(between(1, 20), 10) : oneOf(...TOKENS);
  const usual = oneOf(`granted ${token}`, "released");
  const text = chance(0.8) ? usual : oneOf(`${usual} `, `${usual}\n`, ` ${usual}`, `${usual} 1`, "gone", "busy 5 -");
  return chance(0.9) ? { text } : oneOf({}, { items: [text] }, { error: text }, { text, error: "ERR no" });
}

test("a repeated command and a usual reply are the dialect's", async () => {
  const compared = { sameName: 0, otherName: 0, granted: 0, released: 0 };
  await forSeeds(200, async () => {
    const keyspace = anyKeyspace();
    const commands = new LastCommands(keyspace);
    const lastNames = new Map();
    let question;

    for (let step = 0; step < STEPS; step++) {
      question = anyQuestion(question);
      const { name, request } = question;
      const expected = firstMessage("redis_lock", { keyspace, ...question });
      const repeated = commands.get(question);
      if (!repeated) {
        if (expected) commands.set(question, expected);
        lastNames.set(request.kind, name);
        continue;
      }
      assert.deepEqual(repeated, expected);
      compared[name === lastNames.get(request.kind) ? "sameName" : "otherName"]++;

      const answer = anyAnswer();
      const reply = usualReply(request, answer);
      if (!reply) continue;
      assert.deepEqual(reply, await run("redis_lock", { keyspace, ...question }, assert.fail, answer));
      compared[reply.kind]++;
    }
  });

  for (const [what, count] of Object.entries(compared)) assert.ok(count > 200, `only ${count} of ${what}`);
});
