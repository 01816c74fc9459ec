// Holders' records in Redis: see adapters/dialects/src/redis/admin.rs.
import type { HolderBackend } from "../holders.js";
import type { RedisServer } from "./server.js";
import type { Answer } from "./transport.js";

/** The end of a status line whose grant has a record. */
const RECORDED = / (\d+) (tenure:\S+)$/gm;

/** @internal */
export function redisHolders(server: RedisServer): HolderBackend {
  return {
    expires: true,
    // The commands of one call share a round trip.
    write(grants, text, signal) {
      const writes = grants.map(({ name, nonce, token }) => {
        const question = { name, nonce, record: text && `${token} ${text}` };
        return server.run("redis_admin_record", question, { signal }, { checked: false });
      });
      return Promise.all(writes);
    },
    // The check for readers gets the lock's whole status, so this needs no code of `tenure/admin`.
    async read(name, signal) {
      let status = "";
      const filter = (answer: Answer) => {
        status = answer.text ?? "";
        return answer;
      };
      await server.run("redis_shared", { name }, { signal }, { checked: false, filter });
      return Array.from(status.matchAll(RECORDED), (match) => match.slice(1));
    },
    writeAttempt: (name, token, record, signal) =>
      server.run("redis_attempt", { name, token, record }, { signal }, { checked: false }),
  };
}
