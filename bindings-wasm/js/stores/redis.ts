import type { Store } from "../store.js";
import { parsed } from "./address.js";
import { acquires, ask, converse, toSight } from "./converse.js";
import { type HttpOptions, httpAddress, post } from "./post.js";
import { Connection } from "./resp.js";
import { SelfCheck, isTemporary, warner } from "./self-check.js";

/** Options for a Redis store. All but `onWarning` apply only over HTTP. */
export interface RedisOptions extends HttpOptions {
  /** Sent as `Authorization: Bearer …`. */
  token?: string;
}

/** Sends a command. If `checked`, the server must pass the self-check first. */
type Send = (command: Uint8Array, signal: AbortSignal, checked: boolean) => Promise<Uint8Array>;

/**
 * Returns a store on one Redis server: `redis("https://…", { token })` for the REST API of a hosted service, or in Node
 * `redis("redis://user:password@host:6379/0")`, with `rediss://` for TLS. The server's settings are checked before the
 * first lock, and an unsafe server is refused.
 */
export function redis(url: string, { token, ...options }: RedisOptions = {}): Store {
  const protocol = /^\s*rediss?:/i.test(url) ? "resp" : "rest";
  if (token) options.headers = { Authorization: `Bearer ${token}`, ...options.headers };
  const send = protocol === "resp" ? overTcp(url, options) : overRest(url, options);
  return {
    ask: (call) => converse(`redis_${protocol}`, call, (_, body) => send(body, call.signal, acquires(call))),
    leaders: {
      proclaim: (lock, leader, value, signal) =>
        ask(`redis_${protocol}_proclaim`, { lock, leader, value }, (_, body) => send(body, signal, true)),
      async look(lock, signal) {
        const sight = toSight(await ask(`redis_${protocol}_look`, lock, (_, body) => send(body, signal, true)));
        return sight && protocol === "rest" ? { ...sight, value: JSON.parse(`"${sight.value}"`) } : sight;
      },
    },
  };
}

function overTcp(url: string, options: HttpOptions): Send {
  const warn = warner(options);
  const connection = new Connection(parsed(url), warn);
  const check = new SelfCheck(warn);
  return (command, signal, checked) => {
    if (!checked) return connection.exchange(command, signal);
    return connection.exchange(command, signal, (link, send) => {
      const run = async (timeout: AbortSignal) => ({
        concerns: await ask("redis_resp_settings", undefined, (_, query) => send(query, timeout)),
      });
      return check.ensure(signal, run, link);
    });
  };
}

function overRest(url: string, options: HttpOptions): Send {
  httpAddress(url, options, ", or in Node with redis:// or rediss://");
  const check = new SelfCheck(warner(options));
  const run = async (timeout: AbortSignal) => {
    let failedWith: number | undefined;
    const concerns = await ask("redis_rest_settings", undefined, async (_, query) => {
      const response = await post(url, query, timeout, options);
      const body = await response.text();
      // Some gateways report a forbidden command with status 500.
      if (isTemporary(response.status) && !/NOPERM|unknown (sub)?command/.test(body)) failedWith = response.status;
      return new TextEncoder().encode(body);
    });
    return { concerns, failedWith };
  };
  return async (command, signal, checked) => {
    if (checked) await check.ensure(signal, run);
    const response = await post(url, command, signal, options);
    return new Uint8Array(await response.arrayBuffer());
  };
}
