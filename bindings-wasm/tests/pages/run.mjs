#!/usr/bin/env node
// The Node client of `cargo xtask network`. It takes the arguments of `tenure run`, and prints the lines of its log that
// the test reads.
import { spawn } from "node:child_process";
import { once } from "node:events";
import process from "node:process";
import { parseArgs } from "node:util";

import { LockManager, redis } from "tenure/redis";

import { deferred, intercepted, quiet } from "../behaviour/helpers.mjs";

const options = { verbose: { type: "boolean" }, ttl: { type: "string" }, wait: { type: "string" } };
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const [, name, ...job] = positionals;
const millis = (text) => Number.parseInt(text) * { s: 1_000, h: 3_600_000 }[text.at(-1)];

const released = deferred();
const store = intercepted(redis(process.env.TENURE_STORE, quiet), async ({ kind }, send, lock) => {
  const reply = await send();
  if (reply.kind === "renewed") console.error(`lock=${lock} request=renew reply=Renewed`);
  if (kind === "release" && lock === name) released.resolve();
  return reply;
});
const locks = new LockManager(store, { ttl: millis(values.ttl), onError: (error) => console.error(error.message) });

try {
  await locks.request(name, { signal: AbortSignal.timeout(millis(values.wait)) }, async ({ token, signal }) => {
    const env = { ...process.env, TENURE_TOKEN: `${token}` };
    await once(spawn("setpriv", ["--pdeathsig=KILL", "--", ...job], { env, signal, stdio: "inherit" }), "exit");
  });
} catch (error) {
  console.error(`${error}`);
  process.exit(1);
}
// A release that failed is repeated in the background, for as long as the process lives.
const expiry = setTimeout(() => process.exit(), millis(values.ttl));
await released.promise;
clearTimeout(expiry);
console.error(`lease released: lock=${name} confirmed=true`);
