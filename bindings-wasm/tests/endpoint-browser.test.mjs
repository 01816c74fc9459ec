// The lock endpoint with Chromium: contention on Redis.
import assert from "node:assert/strict";
import { request as forward } from "node:http";
import { test } from "node:test";

import { RedisFence, redis } from "tenure";
import { lockEndpoint, serveLocks } from "tenure/server";

import { quiet, until } from "./behaviour/helpers.mjs";
import { command, startRedis } from "./servers.mjs";
import { listen, open, site } from "./tabs.mjs";

const limit = { timeout: 240_000 };
const server = await startRedis();

test("two users and the command contend through two instances on Redis", limit, async (t) => {
  const sessions = new Set(["user=alice", "user=bob"]);
  const userOf = (cookie) => sessions.has(cookie) && cookie;
  const [tokens, asked] = [[], []];
  function instance() {
    const store = redis(server.url, quiet);
    const locks = lockEndpoint(store, {
      authorize: ({ headers }, name) => name === "doc" && userOf(headers.get("Cookie")),
    });
    async function save({ url, headers }) {
      const token = await locks.verify(userOf(headers.cookie), "doc", url.split("?")[1]);
      await new RedisFence(store, "doc").write(token, "author", headers.cookie);
      tokens.push(token);
    }
    return listen(t, async (req, res) => {
      if (req.url === "/locks") return serveLocks(locks, req, res).then(() => asked.push(req.headers.cookie));
      res
        .writeHead(
          await save(req).then(
            () => 200,
            ({ name }) => (name === "LeaseLostError" ? 409 : 500),
          ),
        )
        .end();
    });
  }
  const instances = [await instance(), await instance()];
  const url = await site(t, 'import "./pages/contender.js";', (req, res) => {
    const next = forward(instances.reverse()[0] + req.url, { method: "POST", headers: req.headers, agent: false });
    next.on("response", (answer) => answer.pipe(res.writeHead(answer.statusCode, answer.headers)));
    req.pipe(next.on("error", () => res.destroy()));
  });
  const [alice, bob] = [await open(t, `${url}/?alice`), await open(t, `${url}/?bob`)];
  async function waits(tab, user, ...ttl) {
    asked.length = 0;
    await tab.call("contend", ...ttl);
    await until(() => asked.filter((cookie) => cookie === `user=${user}`).length >= 3);
    assert.equal(await tab.call("state"), "waiting");
  }
  async function saves(tab) {
    await tab.reaches("holding");
    assert.equal(await tab.call("save"), 200);
  }

  await alice.call("contend");
  await saves(alice);
  // Only a release hands this lease over in time.
  await waits(bob, "bob", 60_000);
  await alice.freeze();
  await saves(bob);
  await alice.resume();
  await alice.reaches("LeaseLostError");
  assert.equal(await alice.call("save"), 409);
  assert.equal(await server.cli("get", "author"), "user=bob");

  const job = command("run", "--store", server.url, "doc", "--", "sh", "-c", "echo $TENURE_TOKEN; read line");
  t.after(() => job.child.kill());
  job.child.stdout.on("data", (text) => tokens.push(BigInt(`${text}`)));
  await until(async () => (await server.cli("pubsub", "channels")) !== "");
  assert.equal(tokens.length, 2);
  await bob.send("Page.reload");
  await until(() => tokens.length === 3);
  await bob.reaches("idle");
  await waits(alice, "alice");
  await waits(bob, "bob");

  sessions.delete("user=bob");
  await bob.reaches("LeaseDeniedError");
  job.child.stdin.end("\n");
  assert.equal(await job.status, 0, job.errors());
  await saves(alice);

  sessions.add("user=bob").delete("user=alice");
  await bob.call("contend");
  await saves(bob);
  await alice.reaches("LeaseLostError");
  assert.equal(tokens.length, 5);
  for (let at = 1; at < tokens.length; at++) assert.ok(tokens[at - 1] < tokens[at], `${tokens}`);
});
