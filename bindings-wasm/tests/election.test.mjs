// Elections, with the command `tenure` among the observers.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { env } from "node:process";
import { describe, test } from "node:test";
import { promisify } from "node:util";

import { etcd, fromFunction, redis } from "tenure";
import { Election } from "tenure/election";

import { TOKEN, bridge } from "./redis-bridge.mjs";

const limit = { timeout: 60_000 };
const port = Number(env.TENURE_REDIS);
const rest = await bridge(port);
const etcdHost = `127.0.0.1:${env.TENURE_ETCD}`;

/** How to reach each store, and its address for the command. */
const stores = {
  "Redis over HTTP": [() => redis(rest, { token: TOKEN }), `redis://127.0.0.1:${port}`],
  "Redis over TCP": [() => `redis://127.0.0.1:${port}`, `redis://127.0.0.1:${port}`],
  etcd: [() => etcd(`http://${etcdHost}`), `etcd://${etcdHost}`],
};

/** Returns the leader as the command prints it. */
const printedLeader = (address, name) =>
  promisify(execFile)(env.TENURE_PROGRAM, ["leader", "--store", address, name]).then(({ stdout }) => stdout);

describe("elections", { concurrency: true }, () => {
  for (const [title, [connect, address]] of Object.entries(stores)) {
    test(`${title}: one leads, the others see it, and the next follows`, limit, async () => {
      // Name and value are as long as they may be.
      const name = `office ${crypto.randomUUID()}`.padEnd(1_024, "x");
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
          assert.equal(await printedLeader(address, name), `${leadership.token} 10.0.0.${index} port 80\n`);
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

test("an observer ends with the reason of its signal", limit, async () => {
  const leaders = new Election(`redis://127.0.0.1:${port}`, "nobody's").leaders({ signal: AbortSignal.timeout(50) });
  await assert.rejects(leaders.next(), { name: "TimeoutError" });
});

test("an observer ends when the store refuses it", limit, async () => {
  const leaders = new Election(redis(rest, { token: "wrong" }), "nobody's").leaders();
  await assert.rejects(leaders.next(), (error) => error.name === "StoreError" && error.failure.permanent);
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
