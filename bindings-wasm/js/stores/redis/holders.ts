// Holders' records in Redis: see adapters/dialects/src/redis/admin.rs.
import { askDirectly } from "../../direct-request.js";
import type { HolderBackend } from "../holders.js";
import type { RedisServer } from "./server.js";
import type { Answer } from "./transport.js";

/** The end of a status line whose grant has a record. */
const RECORDED = / (\d+) (tenure:\S+)$/gm;

/** @internal */
export function redisHolders(server: RedisServer): HolderBackend {
  return {
    expires: true,
    async write(grants, text) {
      for (const { name, nonce, token } of grants) {
        const question = { name, nonce, record: text && `${token} ${text}` };
        await askDirectly((signal) => server.run("redis_admin_record", question, { signal }, { checked: false }));
      }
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
  };
}
