// Has a waiter on each kind of Redis client, and then must exit while their subscriptions are open.
import process from "node:process";

import { Redis } from "ioredis";
import { createClient } from "redis";
import { LockManager, redis } from "tenure";

import { quiet, until } from "../behaviour/helpers.mjs";

const url = process.argv.at(-1);
const [io, node] = [new Redis(url), await createClient({ url }).connect()];
const subscribers = async () => Number((await io.pubsub("numsub", "__tenure:1:free:a"))[1]);
const watch = { kind: "watch", nonce: 1n };
for (const target of [url, io, node]) {
  const store = redis(target, quiet);
  await new LockManager(store).request("a", () => {});
  // This watch never ends, so no idle timeout closes its connection.
  await store.ask({ lock: "a", request: watch, signal: new AbortController().signal, hint() {} });
}
await until(async () => (await subscribers()) === 3);
console.log(`${await subscribers()} subscribers`);
await Promise.all([io.quit(), node.close()]);
