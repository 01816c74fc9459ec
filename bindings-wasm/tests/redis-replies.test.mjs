// A real Redis behind a proxy that changes its replies: stray values, and the marks of other products.
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { test } from "node:test";

import { Redis } from "ioredis";
import { LockManager, redis } from "tenure";

import { startRedis } from "./servers.mjs";

const limit = { timeout: 60_000 };
const quiet = { onWarning() {} };
const MESSAGE = "*3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nx\r\n";
const STRAYS = [MESSAGE, "+OK\r\n", ":1\r\n", "$-1\r\n", "$4\r\njunk\r\n"];

/** Passes each chunk of replies through `proxy.edit`, and lets `proxy.answer` reply in the server's place. */
async function editingProxy(t, port) {
  const sockets = [];
  const server = createServer((client) => {
    const upstream = connect(port, "127.0.0.1");
    sockets.push(client, upstream);
    proxy.connections++;
    for (const socket of [client, upstream]) socket.on("error", () => {});
    client.on("data", (chunk) => {
      const answer = proxy.answer(`${chunk}`);
      if (answer === undefined) upstream.write(chunk);
      else client.write(answer);
    });
    upstream.on("data", (chunk) => client.write(proxy.edit(`${chunk}`)));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const { port: ownPort } = server.address();
  const proxy = { port: ownPort, url: `redis://127.0.0.1:${ownPort}`, connections: 0, edit: String, answer() {} };
  return proxy;
}

/** Delivers the next two replies together, after `stray`. The second is left out, so the first takes its place. */
function shiftReplies(proxy, stray, beforeDelivery = () => {}) {
  let received = "";
  proxy.edit = (text) => {
    received += text;
    const replies = received.match(/\$\d+\r\n.*\r\n/g) ?? [];
    if (replies.length < 2) return "";
    proxy.edit = String;
    beforeDelivery();
    return stray + replies[0];
  };
}

function acquire(store, lock, nonce, signal = AbortSignal.timeout(20_000)) {
  const request = { kind: "acquire", nonce, term: 60_000_000, block: false };
  return store.ask({ lock, request, signal, hint() {} });
}

const clients = {
  "the built-in client": (t, proxy) => {
    const store = redis(proxy.url, quiet);
    t.after(() => store.close());
    return store;
  },
  ioredis: (t, proxy) => {
    const client = new Redis(proxy.port, "127.0.0.1");
    t.after(() => client.disconnect());
    return redis(client, quiet);
  },
};

for (const [title, open] of Object.entries(clients)) {
  test(`${title}: after a stray value, no request believes the grant of another`, limit, async (t) => {
    const { port, cli } = await startRedis();
    await cli("set", "held", "another holder");
    for (const [index, stray] of STRAYS.entries()) {
      const proxy = await editingProxy(t, port);
      const store = open(t, proxy);
      // This loads the script. Later requests repeat its command, unless their name is unusual.
      const own = index % 2 === 0 ? `own${index}` : `own:__tenure:${index}`;
      assert.equal((await acquire(store, "held", 1n)).kind, "busy");

      shiftReplies(proxy, stray);
      const results = await Promise.allSettled([acquire(store, own, 2n), acquire(store, "held", 3n)]);
      const outcomes = results.map(({ value, reason }) => value?.kind ?? reason.failure.kind);
      assert.deepEqual(outcomes, ["unknown", "unknown"], stray);

      assert.equal((await acquire(store, "held", 4n)).kind, "busy");
      assert.equal(proxy.connections, title === "ioredis" ? 1 : 2);
    }
  });

  test(`${title}: a stray value is noticed although its request has given up`, limit, async (t) => {
    const { port, cli } = await startRedis();
    await cli("set", "held", "another holder");
    const proxy = await editingProxy(t, port);
    const store = open(t, proxy);
    await acquire(store, "held", 1n);

    const timeout = new AbortController();
    shiftReplies(proxy, MESSAGE, () => timeout.abort());
    const [, second] = await Promise.allSettled([
      acquire(store, "own", 2n, timeout.signal),
      acquire(store, "held", 3n),
    ]);
    assert.equal(second.reason?.failure.kind, "unknown");
  });

  test(`${title}: Garnet is refused by name, and Dragonfly is not`, limit, async (t) => {
    const proxy = await editingProxy(t, (await startRedis()).port);
    const replaced = "redis_git_sha1:00000000";
    const takeOn = (product) => {
      proxy.edit = (text) => text.replace(replaced, `${product}_version:`.padEnd(replaced.length, "1"));
      return new LockManager(open(t, proxy)).request("job", () => "ran");
    };

    await assert.rejects(takeOn("garnet"), ({ cause }) => cause.kind === "unsafe_settings" && /Garnet/.test(cause));
    assert.equal(await takeOn("dragonfly"), "ran");
  });
}

test("a grant is not believed if a reply to no command comes with it", limit, async (t) => {
  const { port, cli } = await startRedis();
  await cli("set", "held", "another holder");
  const proxy = await editingProxy(t, port);
  const store = clients["the built-in client"](t, proxy);
  await acquire(store, "held", 1n);

  proxy.edit = (text) => `$9\r\ngranted 7\r\n${text}`;
  await assert.rejects(acquire(store, "held", 2n), ({ failure }) => failure.kind === "unknown");
});

test("the application's client gets no request while its replies are out of order", limit, async (t) => {
  const { port, cli } = await startRedis();
  const proxy = await editingProxy(t, port);
  const store = clients.ioredis(t, proxy);
  await acquire(store, "first", 1n);

  let late = MESSAGE;
  proxy.edit = (text) => {
    const delivered = late;
    late = text;
    return delivered;
  };
  await assert.rejects(acquire(store, "own", 2n), ({ failure }) => failure.kind === "unknown");
  for (const nonce of [3n, 4n]) {
    await assert.rejects(acquire(store, "next", nonce), ({ failure }) => failure.kind === "notSent");
  }
  assert.equal(Number(await cli("exists", "next")), 0);
});

test("a server without users, such as Kvrocks, gets only the password", limit, async (t) => {
  const proxy = await editingProxy(t, (await startRedis({ requirepass: "secret" })).port);
  proxy.answer = (text) => (text.startsWith("*3\r\n$4\r\nAUTH") ? "-ERR wrong number of arguments\r\n" : undefined);
  const take = async (login) => {
    const locks = new LockManager(proxy.url.replace("//", `//${login}@`), quiet);
    t.after(() => locks.close());
    return locks.request("job", { ifAvailable: true, ttl: 12_000 }, (lease) => lease.token);
  };

  assert.ok(await take(":secret"));
  await assert.rejects(take("app:secret"), ({ cause }) => /wrong number/.test(cause));
});
