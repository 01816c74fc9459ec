// URL options are honoured or refused, and secrets stay out of errors and logs.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { env } from "node:process";
import { test } from "node:test";
import { inspect } from "node:util";

import { LockManager, PageBlobFence, azureBlob, etcd, redis } from "tenure";

test("options that affect the lock or encryption are refused by name", () => {
  assert.throws(() => redis("redis://host?db=3"), /`db`.*redis:\/\/host\/3/);
  assert.throws(() => redis("rediss://host?cacert=/nowhere/ca.pem"), /`cacert`: ENOENT/);
  assert.throws(() => etcd("http://host?timeout=1"), /`timeout`/);
  for (const name of ["db", "ssl", "tls", "cacert", "keyPrefix", "rejectUnauthorized"]) {
    const named = new RegExp(`\`${name}\``);
    assert.throws(() => redis(`redis://host?${name}=true`), named);
    for (const connect of [redis, etcd, azureBlob]) assert.throws(() => connect(`http://host?${name}=true`), named);
  }
});

test("the refusal to skip verification advises a client that can", () => {
  for (const option of ["ssl_cert_reqs=none", "ssl_check_hostname=false", "skip_verify=true", "insecure=1"]) {
    assert.throws(() => redis(`rediss://host?${option}`), /pass an ioredis client/);
  }
  assert.throws(() => redis("redis://host?ssl=true"), /or redis:\/\/ for none$/);
  assert.throws(() => redis("rediss://host", { tls: { rejectUnauthorized: false } }), /pass an ioredis client/);
});

test("options that agree with the URL are accepted, and harmless ones are reported", () => {
  const warnings = [];
  const onWarning = (message) => warnings.push(message);
  for (const url of [
    "redis://host/3?db=3",
    "rediss://host?ssl=true",
    "https://host?api_key=a",
    "https://host?account=a@host",
    "redis://host?ttl=5s",
  ]) {
    redis(url, { onWarning });
  }
  assert.deepEqual(warnings, ["the URL option `ttl` is not supported and has no effect"]);
});

test("no part of a generated secret reaches an error, a warning or a log", { timeout: 60_000 }, async () => {
  const host = `127.0.0.1:${env.TENURE_REDIS}`;
  const fetch = async (url, { headers }) => {
    throw new TypeError(`request to ${url} failed`, { cause: Object.assign(new Error("no"), { input: url, headers }) });
  };
  for (const separator of ["", "@", ":", "/", "?", "#", "%", "&", " ", "\n"]) {
    const hash = createHash("sha256").update(separator).digest("hex");
    const parts = [`q${hash.slice(0, 9)}`, `z${hash.slice(9, 18)}`];
    const secret = parts.join(separator);
    const seen = [];
    const options = { fetch, onWarning: (message) => seen.push(message) };
    for (const connect of [
      () => redis(`redis://user:${secret}@${host}`, options),
      () => redis(`redis://${host}?password=${secret}`, options),
      () => redis(`redis://localhost,password=${secret}`, options),
      () => redis("https://host", { ...options, token: secret }),
      () => redis(`https://${secret}@host`, options),
      () => etcd("https://host", { ...options, headers: { Authorization: secret } }),
      () => azureBlob(`https://host/locks?sig=${secret}`, options),
      () => new PageBlobFence(`https://host/data/orders?sig=${secret}`, options),
      () => `redis://:${secret}@${host}`,
    ]) {
      try {
        const store = connect();
        seen.push(new LockManager(store));
        const request = { kind: "acquire", nonce: 1n, term: 15e6, block: false };
        await (store.install?.(1n) ?? store.ask({ lock: "secrets", request, signal: AbortSignal.timeout(5_000) }));
      } catch (error) {
        seen.push(error);
      }
    }
    const shown = inspect(seen, { depth: null, showHidden: true }) + JSON.stringify(seen);
    for (const part of parts) assert.ok(!shown.includes(part), `with ${JSON.stringify(separator)}: ${shown}`);
  }
});
