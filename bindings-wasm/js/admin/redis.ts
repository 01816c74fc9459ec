import { askDirectly } from "../stores/direct-request.js";
import { printable } from "../base/errors.js";
import { wasm } from "../wasm/module.js";
import { run as converse } from "../stores/converse.js";
import { permanent } from "../stores/failures.js";
import type { RedisServer } from "../stores/redis/server.js";
import type { Connection } from "../stores/redis/transport.js";
import type { Backend, Identity } from "./backend.js";
import { type LockStatus, lockStatus } from "./holder.js";

/** About how many keys the server visits for one page. */
const COUNT = 200;

/** The last byte of a value that shows whether it is a lock. */
const HEAD_END = 63;

/** Errors about a key that is no lock of this node: another type, one that the user may not read, or a replica's copy. */
const NOT_A_LOCK = /WRONGTYPE|NOPERM.*access|^MOVED/;

export function redisBackend(server: RedisServer, caller: AbortSignal | undefined): Backend {
  const run: <Name extends `redis_admin_${"status" | "record" | "break" | "attempt"}`>(
    operation: Name,
    question: Parameters<typeof server.run<Name>>[1],
  ) => ReturnType<typeof server.run<Name>> = (operation, question) =>
    askDirectly((signal) => server.run(operation, question, { signal }, { checked: true, converse }), caller);
  const send = (node: Connection, command: string[]) => askDirectly((signal) => node.send(command, { signal }), caller);

  async function status(name: string): Promise<LockStatus> {
    const { shared, waiting, foreignKey, grants } = await run("redis_admin_status", { name });
    const found = lockStatus(name, shared, grants);
    if (waiting) found.waitingWriter = {};
    if (foreignKey) {
      const oddity =
        grants[0]!.remaining === undefined
          ? "never expires, and may be application data"
          : "was not written by Tenure, and is another client's lock or application data";
      const key = printable(new TextDecoder().decode(foreignKey));
      found.warnings.push(`the key "${key}" ${oddity}: if it is data, give the lock another name`);
    }
    return found;
  }

  async function lockAt(node: Connection, key: string, prefix: string): Promise<LockStatus | undefined> {
    const name: string | undefined = wasm().redis_admin_name(server.keyspace.prefix, key);
    if (!name?.startsWith(prefix)) return undefined;
    // Without a prefix, the keys may be an application's large ones, so only the start is read at first.
    if (!server.keyspace.prefix) {
      const head = await send(node, ["GETRANGE", key, "0", `${HEAD_END}`]);
      if (head.error ? NOT_A_LOCK.test(head.error) : !wasm().redis_admin_is_lock(head.text ?? "")) return undefined;
    }
    const found = await status(name);
    const isLock = found.held && found.warnings.length === 0;
    return isLock && found.holders.every(({ remaining }) => remaining !== undefined) ? found : undefined;
  }

  async function* list(prefix: string): AsyncIterable<LockStatus> {
    const nodes = await askDirectly((signal) => server.nodes({ signal }), caller);
    const namespace = server.keyspace.prefix;
    const pattern = `${literal(namespace)}${namespace && "__tenure:1:*lock:{????}:"}${literal(prefix)}*`;
    // The replicas of a cluster have the same keys again.
    const listed = nodes.length > 1 ? new Set<string>() : undefined;
    for (const node of nodes) {
      let cursor = "0";
      do {
        const page = await send(node, ["SCAN", cursor, "MATCH", pattern, "COUNT", `${COUNT}`]);
        if (!page.nested) throw server.explain(permanent("other", "Redis did not list its keys"), page);
        cursor = page.items![0]!;
        for (const lock of await Promise.all(page.nested.map((key) => lockAt(node, key, prefix)))) {
          if (!lock || listed?.has(lock.name)) continue;
          listed?.add(lock.name);
          yield lock;
        }
      } while (cursor !== "0");
    }
  }

  return {
    status,
    list,
    attempt: async (name) => new TextDecoder().decode(await run("redis_admin_attempt", { name })),
    breakLock: (name, token) => run("redis_admin_break", { name, token }),
    record: ({ name, nonce, token, record }) =>
      run("redis_admin_record", { name, nonce, record: `${token} ${record}` }),
    forget: ({ name, nonce }: Identity) => run("redis_admin_record", { name, nonce }),
  };
}

/** Escapes a text for a glob pattern. */
function literal(text: string): string {
  return text.replaceAll(/[\\*?[\]]/g, "\\$&");
}
