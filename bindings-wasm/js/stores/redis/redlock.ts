import { StoreError } from "../../base/errors.js";
import { duringFirstConnect } from "../../runtime/first-connect.js";
import { SharedRun } from "../../runtime/shared-run.js";
import { type Closable, closable } from "../../base/lifetime.js";
import { wasm } from "../../wasm/module.js";
import type { Store } from "../../base/store.js";
import type { Nonce } from "../../base/vocabulary.js";
import { permanent, timedOut } from "../failures.js";
import { unlessAborted, warner } from "../self-check.js";
import { type Membership, findQuorum, member } from "./membership.js";
import { openRedis } from "./open.js";
import type { RedisClient, RedisOptions } from "./options.js";
import type { Timeout } from "./transport.js";

/** Options for a RedLock. They apply to every server. */
export type RedlockOptions = Omit<RedisOptions, "queue" | "tokens">;

/**
 * Returns a store that holds each lock on a majority of 3 or 5 independent Redis servers, with fencing tokens. Each is
 * a URL or a client, as for `redis()`. The first lock forms the quorum and needs every server; later, a majority is
 * enough. Every client must name the same servers. Waiters are woken as with `redis()`.
 */
export function redlock(
  nodes: readonly (string | URL | RedisClient)[],
  options: RedlockOptions = {},
): Store & Closable {
  if (!Array.isArray(nodes)) throw new TypeError("redlock() takes an array of Redis URLs or clients");
  const size = nodes.length;
  if (size !== 3 && size !== 5) throw new RangeError(`a RedLock has 3 or 5 servers, not ${size}`);
  const onWarning = warner(options);
  const servers = nodes.map((node) => openRedis(node, { ...options, onWarning }, true));
  const { prefix } = servers[0]!.keyspace;
  for (const { keyspace } of servers) {
    if (keyspace.client !== undefined) throw new TypeError("a RedLock has no queue: remove the option `queue`");
    if (keyspace.clock) throw new TypeError("a RedLock has its own counters: remove the option `tokens`");
    if (keyspace.prefix !== prefix) throw new TypeError("the servers of a RedLock must have the same key prefix");
  }

  let known: Membership | undefined;
  const finding = new SharedRun(Infinity);
  const find = async () => (known = await findQuorum(servers));

  /** Returns the ID under which a server votes. */
  async function identify(index: number, timeout: Timeout): Promise<Nonce> {
    if (!known) {
      const found = finding.until(() => known, find);
      const waiting = unlessAborted(timeout.signal, () => timedOut("the RedLock's servers", false), found);
      await duringFirstConnect(waiting, timeout.signal, servers[index]!.connectTimeout);
    }
    const { quorum, nodes: ids } = known!;
    if (ids[index] !== undefined) return ids[index];
    const found = await member(servers[index]!, timeout);
    if (found.quorum !== quorum || found.size !== size || ids.some((id, at) => at !== index && id === found.node)) {
      const cause =
        "it has lost its data, or another server has its address; readmit it, as the manual of RedLock describes";
      throw permanent("unsafe_settings", `server ${index + 1} of the RedLock does not vote: ${cause}`);
    }
    return (ids[index] = found.node!);
  }

  const store: Store = {
    madeBy: "redlock",
    nameFault: (name) => wasm().redis_name_fault(name),
    ask: () => Promise.reject(new TypeError("a RedLock is asked server by server: use it with a LockManager")),
    isTaken(name, timeout) {
      const answers = servers.map((server) => server.run("redis_taken", { name }, timeout, { checked: true }));
      return byMajority(answers.map((answer) => answer.catch(() => false)));
    },
    quorum: {
      size,
      async ask(index, call) {
        const { lock: name, request } = call;
        const server = servers[index]!;
        // Any other request names a nonce, which another server does not have.
        const checked = request.kind === "lock" || request.kind === "raise";
        const node = known?.nodes[index] ?? (checked ? await identify(index, call) : 0n);
        const ttl = request.kind === "lock" ? request.term : undefined;
        if (checked) server.waiters?.listen();
        try {
          return await server.run("redis_node", { name, node, request }, call, { checked, ttl });
        } catch (error) {
          if (known && error instanceof StoreError && error.code === "TENURENODE") known.nodes[index] = undefined;
          throw error;
        }
      },
      watch(lock, hint, signal) {
        for (const server of servers) server.waiters?.watch(server.lockKey(lock), hint, signal);
      },
      leaders: (index) => servers[index]!.leaders(),
    },
  };
  return closable(store, () => servers.forEach((server) => server.close()));
}

/** Resolves as soon as a majority agrees, so that a silent server delays nothing. */
function byMajority(votes: Promise<boolean>[]): Promise<boolean> {
  const cast: boolean[] = [];
  return new Promise((resolve) => {
    const count = (vote: boolean) => {
      cast.push(vote);
      if (cast.filter((other) => other === vote).length > votes.length / 2) resolve(vote);
    };
    for (const vote of votes) void vote.then(count);
  });
}
