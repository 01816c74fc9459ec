// The replies are described in adapters/dialects/src/redis/page.rs.
import { StoreError } from "../../base/errors.js";
import type { PageChange } from "../../generated/types.js";
import { run as converse } from "../../stores/converse.js";
import type { RedisServer } from "../../stores/redis/server.js";
import type { Backend, Held } from "../backend.js";
import { mapBounded } from "../bounded.js";

const DONE = /^done$/;
const GRANTED = /^granted ([1-9]\d*)$/;
const HELD = /^held(?: ([\da-f]{32}) (\d+) (-?\d+) ([^ ]+) (?:(\d+) )?(.*))?$/s;

export function onRedis(server: RedisServer): Backend {
  const options = { checked: true, converse };
  const send = async (name: string, change: PageChange | undefined, expected: RegExp, signal: AbortSignal) => {
    const ttl = change?.kind === "takeOver" ? change.ttl : undefined;
    return parse(await server.run("redis_page", { name, change }, { signal }, { ...options, ttl }), expected);
  };

  async function read(name: string, signal: AbortSignal): Promise<Held | undefined> {
    const [held, nonce, token, remaining, record, edition, value] = await send(name, undefined, HELD, signal);
    if (!nonce) return held ? {} : undefined;
    return {
      grant: { name, nonce: BigInt(`0x${nonce}`), token: BigInt(token!) },
      remaining: remaining === "-1" ? undefined : Number(remaining) * 1_000,
      record,
      published: edition ? { edition: Number(edition), value: value! } : undefined,
    };
  }

  return {
    expires: true,
    holds: async (grant, signal) => parse(await server.run("redis_holds", grant, { signal }, options), DONE).length > 0,
    read: (names, signal, ifForbidden) =>
      mapBounded(names, (name) =>
        read(name, signal).catch((error: StoreError) => {
          if (!ifForbidden || error.kind !== "permission") throw error;
          return ifForbidden(error);
        }),
      ),
    record: (grant, record, signal) => send(grant.name, { kind: "record", ...grant, record }, DONE, signal),
    publish: async (grant, published, signal) =>
      (await send(grant.name, { kind: "publish", ...grant, ...published }, DONE, signal)).length > 0,
    erase: (name, nonce, signal) => send(name, { kind: "erase", nonce }, DONE, signal),
    async takeOver(from, to, ttl, signal) {
      const [, token] = await send(from.name, { kind: "takeOver", ...from, to, ttl: ttl * 1_000 }, GRANTED, signal);
      return token ? BigInt(token) : undefined;
    },
  };
}

/** Returns the match, which is empty for `gone`. */
function parse(reply: string, expected: RegExp): (string | undefined)[] {
  const match = reply === "gone" ? [] : expected.exec(reply);
  if (!match) throw new StoreError({ kind: "unknown" }, "Redis gave a reply that the endpoint's script never returns");
  return match;
}
