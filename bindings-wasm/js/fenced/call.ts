// `lease.fenced`: waits for the lease's earlier calls, and makes attempts until the block has run.
import { derivedName } from "../access.js";
import { Alarm } from "../alarm.js";
import { clock } from "../clock.js";
import type { FenceOffer, FencedProgress, Stage } from "../generated/types.js";
import { refuseGenerator } from "../lock-manager.js";
import { compareUtf8 } from "../members.js";
import type { Micros } from "../vocabulary.js";
import { Attempt, type Continuation } from "./attempt.js";
import { type Client, clientOf } from "./clients.js";
import { type OpenBlock, openBlocksOf, runInside } from "./enclosing.js";
import { FenceTimeoutError, about } from "./errors.js";
import type { Claimed, FencedLease } from "./hook.js";
import { type Observer, observerOf } from "./observer.js";
import { FencedQueue, type Place } from "./queue.js";
import type { FencedOptions } from "./types.js";

const DEFAULT_TIMEOUT_IN_TTLS = 2;

const NESTED =
  "fenced transactions of one lease cannot be nested on one database, because the inner one would wait for the " +
  "outer one: use the outer transaction, or end it first";

const NO_CONNECTION =
  "timed out waiting for a connection inside another fenced transaction of this lease, which may have the last " +
  "one; they cannot be nested on one database";

type Block = (transaction: unknown) => unknown;

/** What the calls of one lease share. */
interface Shared {
  readonly queue: FencedQueue;
  /** The pools through which the lease's tokens have been installed. */
  readonly installed: WeakSet<object>;
}

const leases = new WeakMap<FencedLease, Shared>();

/** Implements `fenced` for every kind of lease. @internal */
export async function fenced(lease: FencedLease, names: readonly Claimed[], args: unknown[]): Promise<unknown> {
  const { database, options, block } = toArguments(args);
  const claims = names.map(toClaim).toSorted((a, b) => compareUtf8(a.resource, b.resource));
  const client = clientOf(database, options);

  lease.check();
  const ttl = Math.max(...names.map(({ exclusive, shared }) => (exclusive ?? shared)!.ttl));
  const timeout = toMicros(options.timeout) ?? ttl * DEFAULT_TIMEOUT_IN_TTLS;

  return new Call(lease, claims, client, timeout, toMicros(options.idleTimeout)).run(block);
}

class Call {
  readonly #lease: FencedLease;
  readonly #claims: FenceOffer[];
  readonly #client: Client;
  readonly #idleTimeout: Micros | undefined;
  readonly #shared: Shared;
  /** The blocks of the same lease that this call is inside. */
  readonly #enclosing: OpenBlock[];
  readonly #queue: FencedQueue;
  readonly #place: Place;
  readonly #observer: Observer | undefined;
  #result: unknown;

  constructor(lease: FencedLease, claims: FenceOffer[], client: Client, timeout: Micros, idleTimeout?: Micros) {
    this.#lease = lease;
    this.#claims = claims;
    this.#client = client;
    this.#idleTimeout = idleTimeout;
    this.#observer = observerOf?.(claims);

    this.#shared = leases.get(lease) ?? { queue: new FencedQueue(), installed: new WeakSet() };
    leases.set(lease, this.#shared);

    this.#enclosing = openBlocksOf(lease);
    this.#queue = this.#enclosing.at(-1)?.inner ?? this.#shared.queue;
    this.#place = { lock: claims[0]!.resource, joinedAt: clock.now(), timeout, check: () => lease.check() };
  }

  async run(block: Block): Promise<unknown> {
    if (this.#enclosing.some(({ pool }) => pool === this.#client.pool)) {
      throw new TypeError(about(this.#place.lock, NESTED));
    }

    if (this.#observer) await this.#observer.starting(this.#queue, this.#firstStage());
    await this.#queue.enter(this.#place);
    try {
      let next = await this.#attempt({ stage: this.#firstStage() }, block);
      while (next.kind !== "commit") {
        next = await this.#attempt(next.progress, block);
      }
      return this.#result;
    } finally {
      this.#queue.leave();
      this.#observer?.ended();
    }
  }

  /** A pool's first call always installs, because that also shows whether its transactions are real. */
  #firstStage(): Stage {
    if (this.#enclosing.length > 0) return { kind: "probe" };
    return { kind: this.#shared.installed.has(this.#client.pool) ? "work" : "install" };
  }

  #attempt(progress: FencedProgress, block: Block): Promise<Continuation> {
    this.#lease.check();

    const question = {
      claims: this.#claims,
      progress,
      remaining: this.#queue.remaining(this.#place),
      idleTimeout: this.#idleTimeout,
      enclosing: this.#enclosing.map(({ transaction }) => transaction),
    };
    const client = this.#observer?.watch(this.#client, progress.stage) ?? this.#client;
    const attempt = new Attempt(client, question, (transaction, id) => this.#runBlock(block, transaction, id));
    return progress.stage.kind === "probe" ? this.#inTime(attempt.run()) : attempt.run();
  }

  /** Limits a probe, which may be waiting for the enclosing block's connection. It changes nothing if it runs later. */
  #inTime(probe: Promise<Continuation>): Promise<Continuation> {
    return new Promise((resolve, reject) => {
      const review = () => {
        const remaining = this.#queue.remaining(this.#place);
        if (remaining > 0) {
          alarm.set(clock.now() + remaining);
        } else {
          reject(new FenceTimeoutError(about(this.#place.lock, NO_CONNECTION)));
        }
      };

      const alarm = new Alarm(review);
      review();
      void probe.then(resolve, reject).then(() => alarm.clear());
    });
  }

  async #runBlock(block: Block, transaction: unknown, id: number): Promise<void> {
    this.#lease.check();
    const { pool, settle = (returned: unknown) => returned } = this.#client;
    this.#shared.installed.add(pool);
    this.#queue.beginBlock();

    const open = { lease: this.#lease, pool, transaction: id, inner: new FencedQueue() };
    this.#result = await runInside(open, async () => settle(block(transaction)));
  }
}

function toArguments(args: unknown[]): { database: unknown; options: FencedOptions; block: Block } {
  const [database, options = {}, block] = args.length === 2 ? [args[0], undefined, args[1]] : args;
  if (typeof block !== "function" || typeof options !== "object" || options === null) {
    throw new TypeError("call fenced(database, block) or fenced(database, options, block)");
  }
  refuseGenerator(block);

  const { timeout, idleTimeout, transaction, ...others } = options as FencedOptions;
  const [unknown] = Object.keys(others);
  if (unknown) {
    throw new TypeError(`fenced() has no option "${unknown}": put the client's own options into \`transaction\``);
  }
  if (timeout !== undefined && !(typeof timeout === "number" && timeout >= 0)) {
    throw new RangeError("timeout must be a number of milliseconds, 0 or more");
  }
  if (idleTimeout !== undefined && !(typeof idleTimeout === "number" && idleTimeout > 0)) {
    throw new RangeError("idleTimeout must be a number of milliseconds, more than 0");
  }

  return { database, options: { timeout, idleTimeout, transaction }, block: block as Block };
}

function toClaim({ name, exclusive, slot, slotToken }: Claimed): FenceOffer {
  const token = exclusive?.grantedToken ?? slotToken;
  if (token === undefined) {
    const message = "a reader has no token for writes, so it cannot run a fenced transaction: take the write lock";
    throw new TypeError(about(name, message));
  }
  return { resource: slot === undefined ? name : derivedName(name, { kind: "slot", number: slot }), token };
}

function toMicros(milliseconds: number | undefined): Micros | undefined {
  return milliseconds === undefined ? undefined : Math.ceil(milliseconds * 1_000);
}
