// Finds the quorum that a RedLock's servers belong to, or forms it. The steps are those of the dialect's `quorum`.
import type { RedisMember } from "../../generated/types.js";
import { askDirectly } from "../direct-request.js";
import { entropy } from "../../runtime/entropy.js";
import { StoreError, isPermanent } from "../../base/errors.js";
import { wasm } from "../../wasm/module.js";
import type { Nonce } from "../../base/vocabulary.js";
import { permanent } from "../failures.js";
import type { RedisServer } from "./server.js";
import type { Timeout } from "./transport.js";

/** A quorum's ID, and the node ID of each server that is known to vote in it. */
export interface Membership {
  quorum: Nonce;
  nodes: (Nonce | undefined)[];
}

/** How long the other servers have once a majority is known to vote, in ms. */
const STRAGGLER_TIMEOUT = 250;

/** One round for each of the two steps, one to see the result, and one for a race with another client. */
const ROUNDS = 4;

const RESET = "when no lock is held, delete the key __tenure:1:quorum on all of them, which restarts tokens at 1";

/** Reads a server's membership, after changing it to `change` if that is given. */
export function member(server: RedisServer, timeout: Timeout, change?: RedisMember): Promise<RedisMember> {
  // Only an acquire asks, so a server that may start no lease is refused before it joins a quorum.
  return server.run("redis_member", { name: "", change }, timeout, { checked: true, ttl: 0 });
}

/** The first call needs every server. Later, a majority is enough. */
export async function findQuorum(servers: RedisServer[]): Promise<Membership> {
  const size = servers.length;
  for (let round = 0; round < ROUNDS; round++) {
    const { members, silence } = await census(servers);
    const ids = members.flatMap((one) => one?.node ?? []);
    const runIds = servers.flatMap(({ runId }) => runId ?? []);
    if (new Set(ids).size < ids.length || new Set(runIds).size < runIds.length) {
      throw permanent("invalid_address", "two of the RedLock's addresses lead to the same server: name each one once");
    }
    const voters = members.filter((one) => one?.quorum !== undefined) as Required<RedisMember>[];
    const quorum = voters[0]?.quorum;
    if (voters.some((voter) => voter.quorum !== quorum)) {
      throw permanent("unsafe_settings", `these servers belong to different RedLocks: name the same ones, or ${RESET}`);
    }
    if (voters[0] && voters[0].size !== size) {
      throw permanent("invalid_address", `these servers belong to a RedLock of ${voters[0].size}: name all of them`);
    }

    const formed = ids.length === size ? wasm().redis_quorum_of(ids) : undefined;
    const change = (select: (one: RedisMember) => RedisMember | false) => {
      const changes = members.map((one) => select(one!));
      return Promise.all(changes.map((to, at) => to && askDirectly((signal) => member(servers[at]!, { signal }, to))));
    };
    if (formed !== undefined && voters.length < size && (quorum ?? formed) === formed) {
      await change((one) => one.quorum === undefined && { node: one.node, quorum: formed, size });
    } else if (voters.length > size / 2) {
      return { quorum: quorum!, nodes: members.map((one) => (one?.quorum === undefined ? undefined : one.node)) };
    } else if (silence) {
      throw silence;
    } else if (quorum === undefined) {
      await change((one) => one.node === undefined && { node: entropy() });
    } else if (round > 0) {
      // The first census may have overlapped another client's forming.
      throw permanent("unsafe_settings", `a majority of the RedLock's servers has lost its data: ${RESET}`);
    }
  }
  throw new StoreError({ kind: "notSent" }, "other clients are changing this RedLock at the same time");
}

/** Fails if a server is unsafe, or a majority refuses permanently. A server that fails otherwise is `undefined`. */
async function census(servers: RedisServer[]): Promise<{ members: (RedisMember | undefined)[]; silence: unknown }> {
  const members: (RedisMember | undefined)[] = servers.map(() => undefined);
  const over = new AbortController();
  let silence: unknown;
  let refusals = 0;
  let timer: ReturnType<typeof setTimeout> | undefined;
  await new Promise((resolve, reject) => {
    const ask = async (server: RedisServer, at: number) => {
      try {
        members[at] = await askDirectly((signal) => member(server, { signal }), over.signal);
      } catch (error) {
        if (over.signal.aborted) return;
        if (error instanceof StoreError && error.kind === "unsafe_settings") throw error;
        if (isPermanent(error) && ++refusals > servers.length / 2) throw error;
        silence = error;
      }
      const voters = members.filter((one) => one?.quorum !== undefined);
      if (voters.length > servers.length / 2) timer ??= setTimeout(resolve, STRAGGLER_TIMEOUT);
    };
    Promise.all(servers.map(ask)).then(resolve, reject);
  }).finally(() => (clearTimeout(timer), over.abort()));
  return { members: [...members], silence };
}
