// What the lock endpoint leaves in its stores, and what it needs of them.
import assert from "node:assert/strict";
import { text } from "node:stream/consumers";
import { describe, test } from "node:test";

import pg from "pg";
import postgresJs from "postgres";
import { memory, postgres, redis } from "tenure";
import { identify, status } from "tenure/admin";
import { LockObject, durableObject } from "tenure/durable-object";

import { deferred, quiet, sleep, until } from "./behaviour/helpers.mjs";
import { FRESH, ask, outcome, refuses, site, takeOverCases, timeout } from "./behaviour/take-over.mjs";
import { TOKEN, bridge } from "./redis-bridge.mjs";
import { command, startCluster, startPostgres, startRedis } from "./servers.mjs";

const limit = { timeout: 120_000 };
// These pools outlive their servers, and an idle connection that ends would otherwise be an uncaught error.
const poolAt = (url, max) => new pg.Pool({ connectionString: url, allowExitOnIdle: true, max }).on("error", () => {});
const [database, server, cluster] = await Promise.all([startPostgres(), startRedis(), startCluster()]);
const [owner, rest] = [poolAt(database.url), await bridge(server.port)];
await postgres(owner).init();

// Existing deployments have these rights, so they must stay enough.
const COMMANDS = "+evalsha +eval +get +set +incr +pttl +pexpire +del +publish +subscribe +unsubscribe +time +pexpireat";
await server.cli(...`acl setuser app on >pw &__tenure:* ~lock:* ~__tenure:* ${COMMANDS}`.split(" "));
await server.cli(...`acl setuser bare on >pw &__tenure:* ~lock:* ~__tenure:1:[^h]* ${COMMANDS}`.split(" "));
await owner.query(`CREATE USER app PASSWORD 'pw'; CREATE USER bare PASSWORD 'pw';
  GRANT SELECT, INSERT, UPDATE ON tenure_v1_lease, tenure_v1_fence, tenure_v1_leader TO app, bare;
  GRANT SELECT, INSERT, UPDATE, DELETE ON tenure_v1_holder TO app`);
const login = ({ url }, user) => url.replace(/\/\/(postgres@)?/, `//${user}:pw@`);
const pool = poolAt(login(database, "app"));
const [onRedis, onPostgres] = [redis(login(server, "app"), quiet), postgres(pool, quiet)];

describe("take-overs", { concurrency: 4 }, () => {
  const stores = {
    "Redis ACL": onRedis,
    "Redis cluster": redis(cluster[0].url, quiet),
    "Redis cluster, prefix": redis(`${cluster[0].url}?prefix=a:`, quiet),
    "Redis REST, prefix, counter": redis(rest, { ...quiet, token: TOKEN, prefix: "b:", tokens: "counter" }),
    "PostgreSQL grants": onPostgres,
    "postgres.js": postgres(postgresJs(database.url, { idle_timeout: 1 }), quiet),
  };
  for (const [title, run] of Object.entries(takeOverCases)) {
    for (const [name, store] of Object.entries(stores)) {
      test(`${name}: ${title}`, limit, () => run(() => store, `lock:${name}:${title}`));
    }
  }
});

/** Returns the keys whose values contain `word`. */
async function keysWith(word) {
  const script = `local found = {} for _, key in ipairs(redis.call('KEYS', '__tenure:*')) do
    if string.find(redis.call('GET', key), ARGV[1]) then found[#found + 1] = key end end return found`;
  return (await server.cli("eval", script, "0", word)).split("\n").filter(Boolean);
}

async function rowsWith(word) {
  const all = "SELECT info FROM tenure_v1_holder UNION ALL SELECT value FROM tenure_v1_leader";
  return (await owner.query(all)).rows.filter(({ info }) => info.includes(word));
}

const servers = {
  Redis: {
    store: onRedis,
    url: server.url,
    find: keysWith,
    deleteRecord: async (word) => server.cli("del", ...(await keysWith(`label=id.${word}`))),
  },
  PostgreSQL: {
    store: onPostgres,
    url: database.url,
    find: rowsWith,
    deleteRecord: (word) => owner.query("DELETE FROM tenure_v1_holder WHERE encode(info, 'escape') ~ $1", [word]),
  },
};

for (const [title, { store, url, find, deleteRecord }] of Object.entries(servers)) {
  test(`${title}: a release or a take-over erases the name and the value`, limit, async () => {
    const app = site(store, "lock:erased");
    for (const end of [() => app.release("Erin"), (seen) => app.takeOver("Bob", seen)]) {
      const seen = await app.edit("Erin");
      await app.publish("Erin", seen);
      assert.equal((await find("Erin")).length, 2);
      await end(seen);
      assert.equal(outcome(await app.publish("Erin", seen)), "gone");
      await until(async () => (await find("Erin")).length === 0);
    }
  });

  test(`${title}: operators see the user, also on a store that identifies itself`, limit, async () => {
    const authorize = () => ({ id: "user 7", value: "ü".repeat(2_048) });
    await site(store, "lock:status", { authorize }).edit("Alice");
    assert.equal((await status(store, "lock:status")).holders[0].label, "user 7");
    assert.match(await text(command("status", "--store", url, "lock:status").child.stdout), /user 7/);
    const identified = identify(store, { label: "web" });
    let before;
    const watched = (call) => identified.ask(call).finally(async () => (before = await status(store, call.lock)));
    assert.ok((await site({ ...identified, ask: watched }, "lock:identified").edit("Alice")).grant);
    assert.notEqual(before.holders[0].label, "web");
  });

  test(`${title}: a take-over whose first reply is lost erases the name and the value`, limit, async (t) => {
    const app = site(store, "lock:lost");
    const seen = await app.edit("Lola");
    await app.publish("Lola", seen);
    const connection = store.backend.redis ?? store.backend.postgres;
    const run = connection.run.bind(connection);
    const { mock } = t.mock.method(connection, "run", (...asked) =>
      run(...asked).finally(() => assert.notEqual(asked[1]?.change?.kind, "takeOver")),
    );
    assert.equal(outcome(await app.takeOver("Bob", seen)), "store");
    mock.restore();
    assert.equal(outcome(await app.takeOver("Bob", seen)), "granted");
    await until(async () => (await find("Lola")).length === 0);
  });

  test(`${title}: a label does not mark a grant, and pages do not see it`, limit, async () => {
    const [name, nonce] = ["lock:label", BigInt(`0x${FRESH}`)];
    const label = `&tenure:1:nonce=${FRESH}&takeable=1&user=a&value=a`;
    const { token } = await ask(identify(store, { label }), name, { kind: "acquire", nonce });
    assert.deepEqual(await site(store, name).row(), { state: "held" });
    await store.leaders.proclaim(name, { nonce, token, edition: 1 }, "job", timeout());
    await refuses(store, name, "not_takeable");
  });

  test(`${title}: the atomic step checks the mark`, limit, async () => {
    const app = site(store, "lock:mark", { allowTakeOver: () => deleteRecord("Marc").then(() => true) });
    const seen = await app.edit("Marc");
    assert.equal(outcome(await app.takeOver("Bob", seen)), "gone");
    assert.equal(outcome(await app.renew("Marc", seen)), "renewed");
    assert.equal(outcome(await app.takeOver("Bob", seen)), "not_takeable");
  });
}

test("Redis: a page's record and value expire unless it renews, and another client's value stays", limit, async () => {
  const [name, app] = ["lock:expiry", site(onRedis, "lock:expiry")];
  const ttls = async (word) => Promise.all((await keysWith(word)).map((key) => server.cli("pttl", key).then(Number)));
  const outlastLease = async () => (await ttls("Xena")).filter((ttl) => ttl > 60_000).length === 2;
  const grant = await app.edit("Xena");
  await app.publish("Xena", grant);
  assert.ok(await outlastLease());
  const shorten = async () => Promise.all((await keysWith("Xena")).map((key) => server.cli("pexpire", key, "50000")));
  // An instance of an earlier version deletes the record when it checks a grant.
  for (const damage of [shorten, () => servers.Redis.deleteRecord("Xena")]) {
    await damage();
    await app.renew("Xena", grant);
    await until(outlastLease);
  }
  await server.cli("del", name);
  const { token } = await ask(onRedis, name, { kind: "acquire", nonce: 1n });
  await onRedis.leaders.proclaim(name, { nonce: 1n, token, edition: 1 }, "nightly", timeout());
  await ask(onRedis, name, { kind: "release", nonce: 1n });
  await app.renew("Xena", await app.edit("Xena"));
  await app.release("Xena");
  assert.deepEqual(await ttls("nightly"), [-1]);
});

test("Redis: a take-over also erases under a prefix", limit, async () => {
  const app = site(redis(`${server.url}?prefix=c:`, quiet), "{user}:doc");
  const seen = await app.edit("Alice");
  await app.publish("Alice", seen);
  await app.takeOver("Bob", seen);
  await app.recorded("Bob");
  assert.deepEqual((await server.cli("keys", "c:*")).match(/holder|leader/g), ["holder"]);
});

test("Redis: other keys are listed as held, and a take-over draws a clock token", limit, async () => {
  await Promise.all([server.cli("set", "lock:text", "secret"), server.cli("hset", "lock:hash", "a", "secret")]);
  const app = site(onRedis, "lock:clock");
  assert.deepEqual((await app.list("Bob", ["lock:text", "lock:hash"])).locks, [{ state: "held" }, { state: "held" }]);
  const { token } = await app.takeOver("Bob", await app.edit("Alice"));
  assert.ok(token > 1e15);
  assert.equal((await server.cli("get", "lock:clock")).split(":")[1], token);
});

test("Redis: one odd value or forbidden key fails no list, and is observed as by a direct client", limit, async () => {
  const edited = await site(onRedis, "lock:usual").edit("Alice");
  const odd = {
    "lock:binary": ["redis.call('APPEND', KEYS[1], '\\255')", { state: "held", value: "x\ufffd" }],
    "lock:huge": ["redis.call('APPEND', KEYS[1], string.rep('x', 2^21))", { state: "held" }],
    "lock:long": ["redis.call('APPEND', KEYS[1], string.rep('x', 2^16))", { state: "held" }],
    "lock:type": ["redis.call('DEL', KEYS[1]) redis.call('HSET', KEYS[1], 1, 1)", { state: "held" }],
    forbidden: ["return", { state: "denied" }],
  };
  const [direct, found, expected] = [redis(server.url, quiet), [], []];
  for (const [name, [script, row]] of Object.entries(odd)) {
    const { token } = await ask(direct, name, { kind: "acquire", nonce: 1n });
    await direct.leaders.proclaim(name, { nonce: 1n, token, edition: 1 }, "x", timeout());
    const [app, key] = [site(onRedis, name), await server.cli("keys", `*leader*${name}`)];
    await server.cli("eval", script, "1", key);
    const [{ locks }, observed] = [await app.list("Carol", [name, "lock:usual"]), await app.observe()];
    const seen = await onRedis.leaders.look(name, timeout()).catch(() => ({ code: "store" }));
    found.push([name, locks, observed.code, observed.value?.length]);
    expected.push([name, [row, edited], seen.code, seen.value?.length]);
    await server.cli("del", key);
  }
  assert.deepEqual(found, expected);
});

test("PostgreSQL: a pool of one connection serves locks while the table of records is locked", limit, async (t) => {
  const single = poolAt(database.url, 1);
  const [app, blocker] = [site(postgres(single, quiet), "blocked"), await owner.connect()];
  t.after(() => blocker.query("ROLLBACK").then(() => blocker.release()));
  await blocker.query("BEGIN; LOCK tenure_v1_holder");
  const grant = await app.acquire("Alice", 15_000);
  const replies = [await app.renew("Alice", grant), await app.acquire("Bob"), await app.release("Alice")];
  assert.deepEqual(replies.map(outcome), ["renewed", "busy", "released"]);
  await until(() => app.errors.length === 2);
  for (const { message } of app.errors)
    assert.match(message, /^a holder was not .*( in time|tenure_v1_holder is locked)/);
});

test("PostgreSQL: a grant or a prune erases a crashed tab's name, and a list is one query", limit, async () => {
  let queries = 0;
  const app = site(postgres({ query: (...query) => (queries++, pool.query(...query)) }, quiet), "crashed");
  await app.publish("Cass", await app.edit("Cass"));
  const expire = () => owner.query("UPDATE tenure_v1_lease SET expires_at = now() WHERE name = 'crashed'");
  await expire();
  await app.edit("Dora");
  assert.deepEqual(await rowsWith("Cass"), []);
  await expire();
  assert.equal(await command("store", "prune", "--all-clients-upgraded", database.url).status, 0);
  assert.deepEqual(await rowsWith("Dora"), []);
  queries = 0;
  await app.list("Bob", ["a", "b", "crashed"]);
  assert.equal(queries, 1);
});

test("PostgreSQL: a release does not overtake a record or a value that is being written", limit, async (t) => {
  const slow = await owner.connect();
  t.after(() => slow.release());
  const query = (sql, values) => (/INTO tenure_v1_(holder|leader)/.test(sql) ? slow : pool).query(sql, values);
  const app = site(postgres({ query }, quiet), "overtaken");
  const grant = await app.edit("Olga");
  for (const write of [() => app.acquire("Olga"), () => app.publish("Olga", grant)]) {
    await slow.query("BEGIN");
    await write();
    await slow.query("SELECT");
    assert.equal((await app.release("Olga")).permanent, false);
    await slow.query("COMMIT");
  }
  await until(async () => (await app.release("Olga"), await rowsWith("Olga")).length === 0);
});

test("PostgreSQL: neither a take-over nor its repeat succeeds without the synchronous standby", limit, async () => {
  const { port, url } = await startPostgres(["synchronous_standby_names=*", "client_min_messages=error"]);
  const [standby, operator] = [await startPostgres([], port), poolAt(url)];
  await postgres(operator).init();
  const app = site(postgres(poolAt(url), quiet), "durable");
  const seen = await app.edit("Alice");
  await standby.stop();
  const cancel = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
  for (const copy of ["first", "repeat"]) {
    const reply = app.takeOver("Bob", seen);
    await until(async () => (await operator.query(cancel)).rowCount > 0);
    assert.equal((await reply).failure, "unknown", copy);
  }
});

/** Returns a store with one object in this process. `edit` may change or delay each request's body. */
function objectStore(edit) {
  const stored = new Map();
  const storage = { get: async (key) => stored.get(key), put: async (key, value) => stored.set(key, value) };
  const object = new LockObject({ storage });
  const fetch = async (url, init) => object.fetch(new Request(url, { ...init, body: await edit(init.body) }));
  return { stored, store: durableObject({ idFromName() {}, get: () => ({ fetch }) }) };
}

test("a Durable Object checks the mark, and keeps no name after a release", limit, async () => {
  const { store, stored } = objectStore((body) => body);
  const lock = () => stored.get("__tenure:1:lock");
  const allowTakeOver = () => Boolean((lock().holder = lock().holder.replace("takeable=1&", "")));
  const app = site(store, "doc", { allowTakeOver });
  const seen = await app.edit("Alice");
  await app.publish("Alice", seen);
  assert.equal(outcome(await app.takeOver("Bob", seen)), "gone");
  await app.release("Alice");
  assert.deepEqual(lock(), { token: 1n, nonce: "", expires: 0 });
});

test("a busy poll is two requests, and a failed read costs a grant only its mark", limit, async () => {
  let requests = 0;
  const app = site(objectStore((body) => (requests++ === 0 ? assert.fail() : body)).store, "doc");
  assert.equal(outcome(await app.acquire("Alice")), "granted");
  assert.deepEqual([await app.recorded("Alice"), app.errors.length], [{ state: "held", value: "Alice" }, 1]);
  const before = requests;
  assert.deepEqual([outcome(await app.acquire("Bob")), requests - before], ["busy", 2]);
});

// Stores hold records like this one, so never change it.
const PAGE_RECORD_1 =
  "tenure:1:nonce=0123456789abcdef0123456789abcdef&takeable=1&host=lock-endpoint&pid=0&since=1700000000000" +
  "&label=id-Zoe&user=id-Zoe&value=Zo%C3%AB+%26+Co&from=ffffffffffffffffffffffffffffffff.6";

test("page record 1 is read, and its grant can be taken over", limit, async () => {
  const [name, nonce, object] = ["lock:sample", "0123456789abcdef0123456789abcdef", objectStore((body) => body)];
  const insert = "INSERT INTO tenure_v1_holder (key, kind, token, info) SELECT key, 'lease', token, $2";
  const inRedis = async (token) => {
    await until(async () => (await keysWith("label=sample")).length > 0);
    await server.cli("set", ...(await keysWith("label=sample")), `${token} ${PAGE_RECORD_1}`);
  };
  for (const [store, write] of [
    [identify(onRedis, { label: "sample" }), inRedis],
    [onPostgres, () => owner.query(`${insert} FROM tenure_v1_lease WHERE name = $1`, [name, PAGE_RECORD_1])],
    [object.store, async () => (object.stored.get("__tenure:1:lock").holder = PAGE_RECORD_1)],
  ]) {
    await write((await ask(store, name, { kind: "acquire", nonce: BigInt(`0x${nonce}`) })).token);
    const app = site(store, name);
    const row = await app.row("Zoe");
    assert.deepEqual([row.own, row.value, outcome(await app.takeOver("Bob", row))], [true, "Zoë & Co", "granted"]);
  }
});

test("page record 1 is written, so that a released endpoint can read it", limit, async () => {
  const { store, stored } = objectStore((body) => body);
  const app = site(store, "doc", {
    authorize: ({ headers }) => ({ id: `id-${headers.get("User")}`, value: "Zoë & Co" }),
  });
  await app.takeOver("Zoe", await app.edit("Alice"));
  await app.recorded("Zoe");

  const shape = (record) => record.replaceAll(/[\da-f]{32}/g, "NONCE").replace(/since=\d{13}/, "since=MS");
  assert.equal(shape(stored.get("__tenure:1:lock").holder), shape(PAGE_RECORD_1).replace(/\.6$/, ".1"));
});

const withoutRecords = {
  "a PostgreSQL user without their table": [postgres(poolAt(login(database, "bare")), quiet), /tenure_v1_holder/],
  "a Redis user without their keys": [redis(login(server, "bare"), quiet), /__tenure:/],
};
for (const [title, [store, advice]] of Object.entries(withoutRecords)) {
  test(`without records, ${title} still has locks, elections and lists`, limit, async () => {
    const app = site(store, "lock:bare");
    const grant = await app.acquire("Alice");
    await until(() => app.errors.length > 0);
    assert.match(app.errors[0].message, advice);
    assert.deepEqual(await app.row(), { state: "held" });
    await app.publish("Alice", grant);
    assert.deepEqual(await app.row(), { state: "held", value: "Alice" });
    assert.equal((await app.takeOver("Bob", await app.observe())).permanent, true);
    assert.equal(`${await app.verify("Alice", grant)}`, grant.token);
    assert.deepEqual([await app.renew("Alice", grant), await app.release("Alice")].map(outcome), [
      "renewed",
      "released",
    ]);
    assert.deepEqual(await app.row(), { state: "free" });
  });
}

test("a grant does not wait for the timeout of its record", limit, async () => {
  const app = site(objectStore((body) => (body.includes('"record"') ? deferred().promise : body)).store, "doc");
  assert.deepEqual([outcome(await app.acquire("Alice", 1_200)), app.errors], ["granted", []]);
});

test("a list authorises and reads ten names at a time, and fails if authorize does", limit, async () => {
  let [running, most] = [0, 0];
  async function counted(result) {
    most = Math.max(most, ++running);
    await sleep(1);
    running--;
    return result;
  }
  const names = Array.from({ length: 35 }, (_, index) => `${index}`);
  const app = site(objectStore(counted).store, "", { authorize: () => counted("alice") });
  assert.deepEqual([(await app.list(null, names)).locks.length, most], [35, 10]);
  const failing = site(memory(), "", { authorize: (_, name) => (name === "20" ? assert.fail() : "alice") });
  assert.equal((await failing.list(null, names)).failure, "notSent");
});
