// The ways to reach one Redis server, for tests that run on each.
import { Redis } from "ioredis";
import { createClient } from "redis";

/** Each returns a client that is still connecting, and closes it after the test. */
export const clients = {
  ioredis(t, url, options = {}) {
    const client = new Redis(url, options).on("error", () => {});
    t.after(() => client.disconnect());
    return client;
  },
  "node-redis"(t, url, { tls, ...options } = {}) {
    const client = createClient({ url, ...options, socket: tls }).on("error", () => {});
    client.connect().catch(() => {});
    t.after(() => client.isOpen && client.destroy());
    return client;
  },
};

/** Each returns a first argument for `redis()`. */
export const targets = { "built-in client": (_, url) => url, ...clients };
