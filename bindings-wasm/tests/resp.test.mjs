// The built-in Redis client, against a server that says what a test tells it to.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";

import "tenure";

import { inner } from "./inner.mjs";

const { parseRedisUrl } = await inner("stores/redis/address");
const { Resp } = await inner("stores/redis/resp");
const { TcpTransport } = await inner("stores/redis/tcp");

/** Answers each chunk that it receives with the result of `reply`, and counts connections. */
async function server(t, reply, login = "") {
  const sockets = [];
  const listening = createServer((socket) => {
    sockets.push(socket);
    socket.on("error", () => {});
    socket.on("data", async (chunk) => socket.write(await reply(`${chunk}`)));
  }).listen(0, "127.0.0.1");
  await once(listening, "listening");
  t.after(() => {
    listening.close();
    for (const socket of sockets) socket.destroy();
  });
  const transport = new TcpTransport(parseRedisUrl(`redis://${login}127.0.0.1:${listening.address().port}`));
  const ask = async (signal = new AbortController().signal) =>
    (await transport.connect("", { signal })).send(["!"], { signal });
  return { ask, connections: () => sockets.length };
}

test("replies are decoded wherever the chunks end", () => {
  const bytes = Buffer.from("+OK\r\n$4\r\né\r\n\r\n*3\r\n$0\r\n\r\n:7\r\n*0\r\n-ERR no\r\n$-1\r\n");
  const expected = [{ text: "OK" }, { text: "é\r\n" }, { items: ["", "7", ""] }, { error: "ERR no" }, {}];
  for (let size = 1; size <= bytes.length; size++) {
    const [resp, answers] = [new Resp(Buffer), []];
    for (let at = 0; at < bytes.length; at += size)
      resp.decode(bytes.subarray(at, at + size), (one) => answers.push(one));
    assert.deepEqual(answers, expected);
  }
});

test("what is not RESP, or has no end, is an error", () => {
  for (const text of ["HTTP/1.1 400", `+${"x".repeat(5_000)}`, "$9999999999\r\n", "$1x\r\n", "*1\r\n".repeat(20)]) {
    assert.throws(() => new Resp(Buffer).decode(Buffer.from(text), assert.fail), /not in the Redis protocol/);
  }
});

test("a refused login is the reply, and the next request logs in again", async (t) => {
  const answers = ["-ERR max number of clients reached", "+OK", "+PONG"];
  const { ask, connections } = await server(t, () => `${answers.shift()}\r\n`, "user:password@");
  assert.deepEqual([await ask(), await ask()], [{ error: "ERR max number of clients reached" }, { text: "PONG" }]);
  assert.equal(connections(), 2);
});

test("an abort after the reply keeps the connection", async (t) => {
  const { ask, connections } = await server(t, () => "+PONG\r\n");
  const timeout = new AbortController();
  await ask(timeout.signal);
  timeout.abort();
  await ask();
  assert.equal(connections(), 1);
});

test("a timeout replaces the connection, but takes no other caller's reply away", async (t) => {
  const timeout = new AbortController();
  const { ask, connections } = await server(t, (commands) => {
    timeout.abort();
    return "+PONG\r\n".repeat(commands.split("!").length - 1);
  });
  const [first, second] = [ask(timeout.signal), ask()];
  await assert.rejects(first, { failure: { kind: "unknown" }, kind: "unreachable" });
  assert.deepEqual(await second, { text: "PONG" });
  await ask();
  assert.equal(connections(), 2);
});

test("a timeout during the login sends nothing, and the login goes on", async (t) => {
  const timeout = new AbortController();
  let accept;
  const answers = [new Promise((resolve) => (accept = resolve)), "+PONG\r\n"];
  const { ask, connections } = await server(t, () => (timeout.abort(), answers.shift()), "user:password@");
  await assert.rejects(ask(timeout.signal), { failure: { kind: "notSent" } });
  accept("+OK\r\n");
  assert.deepEqual(await ask(), { text: "PONG" });
  assert.equal(connections(), 1);
});

test("a login that is never answered times out", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { ask } = await server(t, () => (t.mock.timers.tick(15_000), ""), "user:password@");
  await assert.rejects(ask(), { failure: { kind: "notSent" } });
});

for (const refusal of ["-READONLY You can't write", "-@user_script: 5: -READONLY You can't write"]) {
  test(`a server that has become a replica is left, but not at once: ${refusal}`, async (t) => {
    const { ask, connections } = await server(t, () => `${refusal}\r\n`);
    let now = 0;
    t.mock.method(performance, "now", () => now);
    await ask();
    await ask();
    now = 60_000;
    await ask();
    assert.equal(connections(), 1);
    await ask();
    assert.equal(connections(), 2);
  });
}
