// The public options of the Redis stores.
import type { HttpOptions } from "../post.js";

/** PEM data for `rediss://`: the contents of files, not their paths. */
export interface TlsOptions {
  /** The certificates to trust instead of the system's. */
  ca?: string | Uint8Array | (string | Uint8Array)[] | undefined;
  /** The client's certificate. */
  cert?: string | Uint8Array | undefined;
  /** The client's private key. */
  key?: string | Uint8Array | undefined;
  /** The passphrase of `key`. */
  passphrase?: string | undefined;
  /** The name that the server's certificate must have. Default: the URL's host. */
  servername?: string | undefined;
}

/** The options that a `redis://` URL can also have. */
export interface KeyOptions {
  /** The start of every key and channel. It follows a client's own `keyPrefix`. Each prefix has its own locks. */
  prefix?: string | undefined;
  /** With `fair`, waiters acquire a lock in FIFO order. Without it they race. */
  queue?: "fair" | undefined;
  /**
   * With `clock`, the default, tokens follow the server's time, so they keep rising after it loses data. With `counter`
   * they count from 1, if every client of the database and the prefix has the option.
   */
  tokens?: "counter" | "clock" | undefined;
  /**
   * Accepts a server that evicts held locks at its memory limit, where a lock can have two holders. In a URL, write
   * `allow_eviction=true`. Default: `false`.
   */
  allowEviction?: boolean | undefined;
}

/** Options for a Redis store. `headers`, `fetch` and `token` apply only over HTTP. */
export interface RedisOptions extends HttpOptions, KeyOptions {
  /** Sent as `Authorization: Bearer …`. */
  token?: string;
  /** Certificates for a `rediss://` URL. */
  tls?: TlsOptions | undefined;
}

/** A client of the package `ioredis` or `redis`: a single server, a pool, Sentinel or Cluster. */
export interface RedisClient {
  sendCommand(...args: any[]): unknown;
}
