// The same tests on real servers: TENURE_ETCD and TENURE_REDIS are their ports.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { env } from "node:process";
import { after, describe, test } from "node:test";

import { LeaseDeniedError, LockManager, PageBlobFence, azureBlob, etcd, redis } from "tenure";
import { Election } from "tenure/election";

import { ACCOUNT, KEY, azurite } from "./azurite.mjs";
import { groupCases } from "./behaviour/sharing.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { freePort, startEtcd } from "./servers.mjs";

const patience = { timeout: 60_000 };
const ports = { etcd: Number(env.TENURE_ETCD), redis: Number(env.TENURE_REDIS) };
const rest = await bridge(ports.redis);

const azure = await azurite();
after(() => azure.stop());

/** How to reach each; its address for the command `tenure`, where that knows the store; a ttl that a busy machine can keep. */
const stores = {
  "etcd's gateway": [() => etcd(`http://127.0.0.1:${ports.etcd}`), `etcd://127.0.0.1:${ports.etcd}`, 12_000],
  "Azure Blob": [() => azureBlob(azure.container), undefined, 15_000],
};

describe("stores", { concurrency: true }, () => {
  for (const [title, [connect, url, ttl]] of Object.entries(stores)) {
    test(`${title}: requests take turns, and tokens rise`, patience, async () => {
      // As long as a name may be.
      const name = `turns ${title} "\\é`.padEnd(1_023, "x");
      let inside = 0;
      const tokens = [];
      const take = async (lease) => {
        assert.equal(++inside, 1);
        tokens.push(lease.token);
        await new Promise((resolve) => setTimeout(resolve, 20));
        inside--;
      };
      await Promise.all([1, 2, 3].map(() => new LockManager(connect()).request(name, take)));
      assert.equal(tokens.length, 3);
      assert.ok(tokens[0] < tokens[1] && tokens[1] < tokens[2], `${tokens}`);
    });

    test(`${title}: a lease is kept beyond its ttl`, patience, async () => {
      const locks = new LockManager(connect(), { ttl });
      await locks.request(`kept ${title}`, async (lease) => {
        const { token } = lease;
        await new Promise((resolve) => setTimeout(resolve, 1.2 * ttl));
        assert.equal(lease.token, token);
        assert.equal(await new LockManager(connect()).acquire(`kept ${title}`, { ifAvailable: true }), null);
      });
    });

    test(`${title}: whoever gives up waiting leaves no place behind`, patience, async () => {
      const locks = new LockManager(connect());
      const lease = await locks.acquire(`given up ${title}`);
      const signal = AbortSignal.timeout(100);
      await assert.rejects(new LockManager(connect()).acquire(`given up ${title}`, { signal }), {
        name: "TimeoutError",
      });
      await lease.release();
      // With a place left behind this would wait for its end.
      await locks.request(`given up ${title}`, { signal: AbortSignal.timeout(10_000) }, () => {});
    });

    if (!url) continue;
    test(`${title}: excludes the command tenure, and is excluded`, patience, async () => {
      const name = `shared ${title.replaceAll(/\W/g, "")}`;
      const run = async (...command) => {
        const child = spawn(env.TENURE_PROGRAM, ["run", "--store", url, "--no-wait", name, "--", ...command]);
        const [status] = await once(child, "exit");
        return status;
      };
      const locks = new LockManager(connect());
      assert.equal(await locks.request(name, () => run("true")), 75);
      assert.equal(await run("true"), 0);
    });
  }
});

describe("Azure Blob", { concurrency: true }, () => {
  for (const [number, [behaviour, check]] of Object.entries(groupCases).entries()) {
    test(`Azure Blob: ${behaviour}`, patience, () => check(stores["Azure Blob"][0], `group-${number}`));
  }
});

test("Azure Blob: a grant keeps the blob's other metadata", patience, async () => {
  const blob = azure.container.replace("?", "/marker?");
  const headers = { "x-ms-blob-type": "BlockBlob", "x-ms-meta-owner": "team: a", "x-ms-version": "2021-12-02" };
  assert.equal((await fetch(blob, { method: "PUT", headers })).status, 201);
  const locks = new LockManager(azureBlob(azure.container));
  for (const token of [1n, 2n]) {
    assert.equal(await locks.request("marker", (lease) => lease.token), token);
    assert.equal((await fetch(blob, { method: "HEAD" })).headers.get("x-ms-meta-owner"), "team: a");
  }
});

test("Azure Blob: a lock has the same blob as everywhere", patience, async () => {
  const asked = [];
  const spy = (url, request) => {
    asked.push(decodeURIComponent(new URL(url).pathname));
    return fetch(url, request);
  };
  const { pathname } = new URL(azure.container);
  const locks = new LockManager(azureBlob(azure.container.replace("?", "/?"), { fetch: spy }));
  // The self-check uses blobs of its own.
  await locks.request("checked", () => {});
  asked.length = 0;
  // What the service would take for another blob, or for none, goes by its hash.
  const hashed = ["..", "orders/", "v1.", "~mine"];
  for (const name of ["orders/7", ...hashed]) {
    await locks.request(name, () => {});
    const hash = createHash("sha256").update(name).digest("hex");
    assert.deepEqual([...new Set(asked.splice(0))], [`${pathname}/${hashed.includes(name) ? `~${hash}` : name}`]);
  }
});

test("Azure Blob: no answer comes from a cache, and none is left unread", patience, async () => {
  const answers = [];
  const spy = async (url, request) => {
    const answer = await fetch(url, request);
    answers.push({ answer, cache: request.cache });
    return answer;
  };
  await new LockManager(azureBlob(azure.container, { fetch: spy })).request("fresh", () => {});
  for (const { answer, cache } of answers) {
    assert.equal(cache, "no-store");
    assert.ok(answer.bodyUsed || !answer.body);
  }
});

for (const [title, answer] of Object.entries({
  refused: () => Response.json({ code: 14, message: "unavailable" }, { status: 503 }),
  "ended at once": () => new Response('{"result":{"header":{},"created":true}}\n'),
})) {
  test(`etcd's gateway: a watch that is ${title} is not asked for without a pause`, patience, async () => {
    let watches = 0;
    const spy = async (url, request) => {
      if (!url.endsWith("/v3/watch")) return fetch(url, request);
      watches++;
      return answer();
    };
    const locks = () => new LockManager(etcd(`http://127.0.0.1:${ports.etcd}`, { fetch: spy }));
    await locks().request(`watch ${title}`, async () => {
      const signal = AbortSignal.timeout(1_000);
      await assert.rejects(locks().acquire(`watch ${title}`, { signal }), { name: "TimeoutError" });
    });
    assert.ok(watches > 0 && watches < 20, `${watches} watches`);
  });
}

test("Redis over TCP: a user needs no right but the scripts and what they do", patience, async () => {
  const rights = "+evalsha +eval +time +get +set +incr +pttl +pexpire +del +publish ~lock:* ~__tenure:* &__tenure:*";
  const address = `127.0.0.1:${ports.redis}`;
  execFileSync("redis-cli", [
    "-u",
    `redis://${address}`,
    ...`ACL SETUSER app on >secret resetchannels ${rights}`.split(" "),
  ]);
  await new LockManager(redis(`redis://app:secret@${address}`)).request("lock:rights", () => {});
});

test("Azure Blob: an address may have a key or a signature, and errors have a kind", patience, async () => {
  const { host, search } = new URL(azure.container);
  const take = (address) =>
    new LockManager(address, { onWarning() {} }).request("by a/ddress é", (lease) => lease.token);
  const withKey = (key) =>
    `AccountName=${ACCOUNT};AccountKey=${key};BlobEndpoint=http://${host}/${ACCOUNT};Container=locks`;
  assert.equal(await take(withKey(KEY)), 1n);
  assert.equal(await take(`azure-blob+http://${host}/${ACCOUNT}/locks${search}`), 2n);
  const refusal = (address) => take(address).then(assert.fail, ({ cause }) => [cause.kind, cause.code]);
  assert.deepEqual(await refusal(withKey(KEY).replace("=locks", "=missing")), ["not_initialised", "ContainerNotFound"]);
  assert.match(`${await refusal(withKey("AAAA"))}`, /^(authentication|permission),Auth/);
});

test("etcd: an address may have several members and a login", patience, async () => {
  const { host, etcdctl } = await startEtcd();
  await etcdctl("user", "add", "root:p@ss");
  await etcdctl("auth", "enable");
  const down = `127.0.0.1:${await freePort()}`;
  const locks = (password) =>
    new LockManager(`etcd://root:${password}@${down},${host}`, { onWarning() {}, onError() {} });
  const lease = await locks("p%40ss").acquire("login");
  const next = locks("p%40ss").request("login", ({ token }) => token);
  // This invalidates the tokens.
  await etcdctl("--user", "root:p@ss", "auth", "disable");
  const early = locks("p%40ss");
  await early.request("before the login is needed", () => {});
  await etcdctl("auth", "enable");
  assert.ok(await early.request("after it is needed", ({ token }) => token));
  assert.equal(await lease.release(), true);
  assert.ok(await next);
  await assert.rejects(locks("wrong").acquire("login"), ({ cause }) => cause.kind === "authentication");
});

test("a page blob takes no older holder's write", patience, async () => {
  const blob = azure.container.replace("?", "/orders?");
  const headers = { "x-ms-blob-type": "PageBlob", "x-ms-blob-content-length": "1024", "x-ms-version": "2021-12-02" };
  const fence = new PageBlobFence(blob);
  await assert.rejects(fence.install(33n), { name: "StoreError", message: /page blob/ });
  assert.equal((await fetch(blob, { method: "PUT", headers })).status, 201);

  const page = (letter) => new TextEncoder().encode(letter.repeat(512));
  const stale = { name: "StaleTokenError", offered: 33n, highest: 34n };
  await fence.install(33n);
  await fence.write(33n, 0, page("a"));
  await fence.install(34n);
  await assert.rejects(fence.write(33n, 0, page("b")), stale);
  await assert.rejects(fence.install(33n), stale);
  await fence.write(34n, 512, page("c"));
  assert.equal(await (await fetch(blob)).text(), "a".repeat(512) + "c".repeat(512));
});

test("what a server refuses is said, and not asked again", patience, async () => {
  for (const store of [redis(rest, { token: "wrong" }), redis(`redis://127.0.0.1:${ports.redis}/99`)]) {
    await assert.rejects(new LockManager(store).acquire("refused"), (error) => {
      assert.ok(error instanceof LeaseDeniedError, `${error}`);
      assert.equal(error.cause.failure.permanent, true);
      return true;
    });
  }
});

test("an address that leads nowhere is refused at once, and in words", (t) => {
  for (const [connect, words] of [
    [() => redis("redis://user:100%@host"), /write % as %25/],
    [() => redis("redis://host/orders"), /must be a database number/],
    [() => redis("host:6379"), /begins with https:\/\/, or in Node with redis:\/\//],
    [() => redis("https://user:secret@host"), /give an Authorization header/],
    [() => redis("https://host", { token: "one\ntwo" }), /a line end/],
    [() => redis("redis://:pa/ss@host:6379/0"), /write \/ as %2F/],
    [() => etcd("localhost:2379"), /begins with https:\/\//],
    [() => azureBlob("account.blob.core.windows.net/locks"), /begins with https:\/\//],
    [() => new PageBlobFence("account.blob.core.windows.net/data/orders"), /begins with https:\/\//],
  ]) {
    assert.throws(connect, words);
  }
  t.mock.method(process, "getBuiltinModule", () => undefined);
  assert.throws(() => redis("redis://host"), /needs TCP/);
});

test("a server that is not there was never asked", patience, async () => {
  const nobody = createServer().listen(0, "127.0.0.1");
  await once(nobody, "listening");
  const address = `127.0.0.1:${nobody.address().port}`;
  nobody.close();
  await once(nobody, "close");
  for (const store of [etcd(`http://${address}`), redis(`http://${address}`), redis(`redis://${address}`)]) {
    const acquired = new LockManager(store, { ttl: 60_000 }).acquire("nobody", { ifAvailable: true });
    await assert.rejects(acquired, (error) => {
      assert.equal(error.cause?.failure?.kind, "notSent", `${error}`);
      return true;
    });
  }
});

test("Azure Blob: an observer sees the leader and each of its values", patience, async () => {
  const [candidate, observer] = [1, 2].map(() => new Election(azureBlob(azure.container), "office"));
  const sees = async (value) => {
    while ((await observer.leader())?.value !== value) await new Promise((resolve) => setTimeout(resolve, 20));
  };
  assert.equal(await observer.leader(), null);
  for (const first of ["10.0.0.7 é", ""]) {
    await candidate.campaign(first, async (leadership) => {
      await sees(first);
      leadership.proclaim("moved");
      await sees("moved");
      assert.equal((await observer.leader()).token, leadership.token);
    });
    assert.equal(await observer.leader(), null);
  }
});
