// Locks through Sentinel, and then lets only its own client stop keeping the process alive. It closes nothing.
import process from "node:process";

import { Redis } from "ioredis";
import { LockManager, redis } from "tenure/redis";

const sentinels = process.argv.slice(2).map((port) => ({ host: "127.0.0.1", port: Number(port) }));
const client = new Redis({ sentinels, name: "main" });
await new LockManager(redis(client, { onWarning() {} })).request("a", () => console.log("locked"));

await client.ping();
client.stream.unref();
