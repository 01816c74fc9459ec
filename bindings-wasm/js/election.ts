import { bytes, nothing, optional, struct, text, union } from "./codec.js";
import { Driver } from "./driver.js";
import {
  type ElectionInput,
  type ElectionOutput,
  type ElectionReply,
  type ElectionRequest,
  type Leading,
  electionInput,
  electionOutput,
  leading,
} from "./election-vocabulary.js";
import type { HeldLease } from "./held-lease.js";
import { type LeaseOptions, LockManager, micros } from "./lock-manager.js";
import { Machine } from "./machine.js";
import { Module } from "./module.js";
import type { Call, Store } from "./store.js";
import { ask } from "./stores/converse.js";
import { type Config, type Micros, type Token, micros as microsCodec } from "./vocabulary.js";

/** A module of its own: who only locks does not need it. */
export const module = new Module();

/** In bytes: with the longest name it fits into one command, even where JSON takes six letters for one. */
const LONGEST_VALUE = 4_096;

/** The current leader, as observers see it. */
export interface Leader {
  /** The leader's fencing token. Send it with every request to the leader, so that a change of leader is detected. */
  token: Token;
  /** The value that the leader published. */
  value: string;
}

/** The leader's lease, which can also publish a value. */
export type Leadership = HeldLease & {
  /** Publishes a new value of at most 4,096 bytes. */
  proclaim(value: string): void;
};

/** Options for one campaign. */
export interface CampaignOptions extends LeaseOptions {
  /** Withdraws the candidate. It has no effect once the candidate is elected. */
  signal?: AbortSignal | undefined;
}

type Callback<T> = (leadership: Leadership) => T | PromiseLike<T>;

/** A leader election. The holder of the lock `name` is the leader and publishes a value, such as its address. */
export class Election {
  readonly #locks: LockManager;

  constructor(
    private readonly store: Store,
    readonly name: string,
    private readonly options: LeaseOptions = {},
  ) {
    if (!store.leaders) throw new TypeError("this store cannot show who leads: hold the election in Redis");
    this.#locks = new LockManager(store, options);
  }

  /**
   * Waits to be elected, publishes `value` (at most 4,096 bytes), runs `callback`, resigns and returns the callback's
   * result. Rejects with `LeaseLostError` as soon as leadership is lost; `leadership.signal` has aborted by then.
   */
  campaign<T>(value: string, callback: Callback<T>): Promise<T>;
  campaign<T>(value: string, options: CampaignOptions, callback: Callback<T>): Promise<T>;
  async campaign<T>(value: string, ...rest: [Callback<T>] | [CampaignOptions, Callback<T>]): Promise<T> {
    const [options, callback] = rest.length === 1 ? [{}, rest[0]] : rest;
    if (typeof callback !== "function") throw new TypeError("a campaign needs a function to run in office");
    refuseWhatIsTooLong(value);
    const store = electorate(this.store, () => value);
    return this.#locks.request(this.name, { ...options, store }, (lease) => {
      const proclaim = (next: string) => {
        refuseWhatIsTooLong(next);
        value = next;
        lease.announce();
      };
      return callback(Object.assign(lease, { proclaim }));
    });
  }

  /** Reads the current leader once. Resolves to `null` if there is none. */
  async leader(): Promise<Leader | null> {
    const { leader, value } = await look(this.store, this.name, AbortSignal.timeout(5_000));
    return leader ? { token: leader.token, value } : null;
  }

  /**
   * Yields each new leader and each new value, and `null` when a leader is gone. It ends only by throwing: the reason
   * of `signal`, or a `StoreError` if the store refuses permanently.
   */
  async *leaders({ signal }: { signal?: AbortSignal | undefined } = {}): AsyncGenerator<Leader | null, never, void> {
    const changes: (Leader | null)[] = [];
    let wake = () => {};
    let value = "";
    let broken = false;
    const store = electorate(
      this.store,
      () => "",
      (seen) => (value = seen),
    );
    const config = { term: micros(this.options.ttl), grace: micros(this.options.grace) };
    const driver = new Driver(store, this.name, config, undefined, (event) => {
      if (event.kind === "leaderChanged") changes.push(event.leader ? { token: event.leader.token, value } : null);
      broken ||= event.kind === "lost" || event.kind === "refused";
      wake();
    });
    const stop = () => wake();
    signal?.addEventListener("abort", stop);
    try {
      driver.handle({ kind: "observe" });
      for (;;) {
        signal?.throwIfAborted();
        if (broken) throw driver.trouble;
        const next = changes.shift();
        if (next !== undefined) yield next;
        else await new Promise<void>((resolve) => (wake = resolve));
      }
    } finally {
      signal?.removeEventListener("abort", stop);
      driver.stop();
    }
  }
}

function refuseWhatIsTooLong(value: string): void {
  const { length } = new TextEncoder().encode(value);
  if (length > LONGEST_VALUE) throw new RangeError(`a value has at most ${LONGEST_VALUE} bytes, not ${length}`);
}

class Candidate extends Machine<ElectionInput, ElectionOutput> {
  constructor(config: Config, instance: number) {
    super(module, 3, electionInput, electionOutput, config, instance);
  }
}

/** The store, as a candidate or an observer asks it. */
function electorate(store: Store, value: () => string, see = (_value: string) => {}): Store {
  return Object.assign(Object.create(store) as Store, {
    machine: (config: Config, instance: number) => new Candidate(config, instance),
    async ask(call: Call): Promise<ElectionReply> {
      const request = call.request as ElectionRequest;
      if (request.kind === "proclaim") {
        await show(store, call.lock, request.leader, value(), call.signal);
        return { kind: "proclaimed" };
      }
      if (request.kind === "look") {
        const { value, ...seen } = await look(store, call.lock, call.signal);
        see(value);
        return { kind: "seen", ...seen };
      }
      return store.ask(call);
    },
  });
}

type Wish = { kind: "proclaim"; leader: Leading; value: Uint8Array } | { kind: "look" };
const question = struct<{ lock: string; wish: Wish }>({
  lock: text,
  wish: union<Wish>({ proclaim: { leader: leading, value: bytes }, look: {} }),
});

interface Sight {
  leader: Leading;
  remaining?: Micros | undefined;
  value: string;
}
const sight = optional(struct<Sight>({ leader: leading, remaining: optional(microsCodec), value: text }));

async function show(store: Store, lock: string, leader: Leading, value: string, signal: AbortSignal): Promise<void> {
  const { dialect, exchange } = store.leaders!;
  const wish: Wish = { kind: "proclaim", leader, value: new TextEncoder().encode(value) };
  await ask(dialect, question, { lock, wish }, nothing, (_, body) => exchange(body, signal), module);
}

async function look(store: Store, lock: string, signal: AbortSignal): Promise<Partial<Sight> & { value: string }> {
  const { dialect, exchange } = store.leaders!;
  const asked = { lock, wish: { kind: "look" } as const };
  const seen = await ask(dialect, question, asked, sight, (_, body) => exchange(body, signal), module);
  if (!seen) return { value: "" };
  // The module leaves a string of JSON as it was written.
  return dialect === "redis_leader_rest" ? { ...seen, value: JSON.parse(`"${seen.value}"`) } : seen;
}
