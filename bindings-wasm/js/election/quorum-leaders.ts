// Publishes and reads a leader's value on a majority of nodes, as adapters/stores/redis/src/redlock/leaders.rs does.
import { StoreError, isPermanent } from "../base/errors.js";
import type { Leaders, Leading, Sight } from "../base/store.js";

type Sights = (Sight | undefined)[];

export function quorumLeaders(nodes: Leaders[]): Leaders {
  const majority = (nodes.length >> 1) + 1;

  /** Resolves with the answers so far as soon as they are `enough`. If they never are, rejects with the last error. */
  function gather<T>(ask: (node: Leaders) => Promise<T>, enough: (answers: T[]) => boolean): Promise<T[]> {
    return new Promise((resolve, reject) => {
      const answers: T[] = [];
      let failure: unknown;
      let refusals = 0;
      const asked = nodes.map(async (node) => {
        try {
          answers.push(await ask(node));
          if (enough(answers)) resolve([...answers]);
        } catch (error) {
          failure = error;
          if (isPermanent(error) && ++refusals === majority) reject(error);
        }
      });
      const differ = () => new StoreError({ kind: "refused", permanent: false }, "the servers show different leaders");
      void Promise.all(asked).then(() => reject(failure ?? differ()));
    });
  }

  /** Resolves to the refusal if a majority refuses. */
  async function publish(lock: string, leader: Leading, value: string, signal: AbortSignal) {
    // A node's lock has no token, so the value starts with it. The dialect removes it again when it reads the value.
    const ask = (node: Leaders) => node.proclaim(lock, leader, `${leader.token} ${value}`, signal).catch(asRefusal);
    const accepted = (answers: unknown[]) => answers.filter((refusal) => !refusal).length;
    const answers = await gather(ask, (all) => Math.max(accepted(all), all.length - accepted(all)) >= majority);
    return accepted(answers) >= majority ? undefined : answers.find(Boolean);
  }

  return {
    async proclaim(lock, leader, value, signal) {
      const refusal = await publish(lock, leader, value, signal);
      if (refusal) throw refusal;
    },

    async look(lock, signal) {
      const ask = (node: Leaders) => node.look(lock, signal);
      let sights = await gather(ask, (answers) => answers.length >= majority);
      const newest = sights.reduce(newer);
      if (!newest) return undefined;
      const agreeing = (all: Sights) => all.filter((sight) => sight && isSame(sight.leader, newest.leader));
      if (agreeing(sights).length < majority) {
        // The reader completes the write, so that no later reader sees an earlier value (invariant S32).
        if (await publish(lock, newest.leader, newest.value, signal)) return undefined;
        sights = await gather(ask, (answers) => agreeing(answers).length >= majority);
      }
      const remaining = Math.min(...agreeing(sights).map((sight) => sight?.remaining ?? Infinity));
      return { ...newest, remaining: remaining === Infinity ? undefined : remaining };
    },
  };
}

/** Returns an error that says that the candidate is not the leader on this node, and throws any other. */
function asRefusal(error: unknown): StoreError {
  if (isPermanent(error) && error.kind === "other") return error;
  throw error;
}

function newer(first: Sight | undefined, second: Sight | undefined): Sight | undefined {
  if (!first || !second) return first ?? second;
  const [a, b] = [first.leader, second.leader];
  return a.token > b.token || (a.token === b.token && a.edition >= b.edition) ? first : second;
}

function isSame(a: Leading, b: Leading): boolean {
  return a.nonce === b.nonce && a.token === b.token && a.edition === b.edition;
}
