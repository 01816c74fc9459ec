// Elections in Redis, over HTTP and over TCP, with the command `tenure` among those who look.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { env } from "node:process";
import { describe, test } from "node:test";
import { promisify } from "node:util";

import { fromFunction, redis } from "tenure";
import { Election } from "tenure/election";

import { TOKEN, bridge } from "./redis-bridge.mjs";

const patience = { timeout: 60_000 };
const port = Number(env.TENURE_REDIS);
const rest = await bridge(port);
const stores = {
  "Redis over HTTP": () => redis(rest, { token: TOKEN }),
  "Redis over TCP": () => redis(`redis://127.0.0.1:${port}`),
};

/** What the command says of who leads. */
const told = (name) =>
  promisify(execFile)(env.TENURE_PROGRAM, ["leader", "--store", `redis://127.0.0.1:${port}`, name]).then(
    ({ stdout }) => stdout,
  );

describe("elections", { concurrency: true }, () => {
  for (const [title, connect] of Object.entries(stores)) {
    test(`${title}: one leads, the others see it, and the next follows`, patience, async () => {
      // Name and value are as long as they may be.
      const name = `office ${title}`.padEnd(1_024, "x");
      const moved = '"moved" \\ é'.padEnd(4_095, "\u0001");
      const elections = [connect(), connect()].map((store) => new Election(store, name));
      const leaders = new Election(connect(), name).leaders();
      assert.equal(await elections[0].leader(), null);

      // Between two leaders there may be nobody.
      const next = async () => (await leaders.next()).value ?? next();
      const tokens = [];
      const terms = elections.map((election, index) =>
        election.campaign(`10.0.0.${index} port 80`, async (leadership) => {
          tokens.push(leadership.token);
          assert.deepEqual(await next(), { token: leadership.token, value: `10.0.0.${index} port 80` });
          assert.equal(await told(name), `${leadership.token} 10.0.0.${index} port 80\n`);
          assert.throws(() => leadership.proclaim(`${moved}!`), /a value has at most 4096 bytes, not 4097/);
          leadership.proclaim(moved);
          assert.deepEqual(await next(), { token: leadership.token, value: moved });
          return index;
        }),
      );
      assert.deepEqual(await Promise.all(terms), [0, 1]);
      assert.ok(tokens[0] < tokens[1], `${tokens}`);
      assert.equal((await leaders.next()).value, null);
      await leaders.return();
    });
  }
});

test("whoever gives up watching is told so", patience, async () => {
  const leaders = new Election(stores["Redis over TCP"](), "nobody's").leaders({ signal: AbortSignal.timeout(50) });
  await assert.rejects(leaders.next(), { name: "TimeoutError" });
});

test("whoever is refused is told so, and does not watch for ever", patience, async () => {
  const leaders = new Election(redis(rest, { token: "wrong" }), "nobody's").leaders();
  await assert.rejects(leaders.next(), { name: "StoreError", message: /does not accept/ });
});

test("a value that is too long is never campaigned with", async () => {
  const campaign = new Election(redis("https://127.0.0.1:1"), "office").campaign("x".repeat(4_097), () => {});
  await assert.rejects(campaign, /a value has at most 4096 bytes, not 4097/);
});

test("a store without a place for values holds no elections", () => {
  assert.throws(
    () =>
      new Election(
        fromFunction(() => {}),
        "office",
      ),
    /cannot publish a leader/,
  );
});
