import { type Codec, optional, struct, union, wide } from "./codec.js";
import { module } from "./lease.js";
import { type Token, token } from "./vocabulary.js";

interface State {
  highest?: Token | undefined;
  lastWrite?: bigint | undefined;
}

type Offer =
  | { kind: "install"; token: Token }
  | { kind: "admit"; token: Token }
  | { kind: "admitInOrder"; token: Token; write: bigint };

type Refusal =
  { kind: "stale"; offered: Token; highest: Token } | { kind: "outOfOrder"; offered: bigint; last: bigint };

type Verdict = { kind: "ok" } | { kind: "refused"; refusal: Refusal };

const state = struct<State>({ highest: optional(token), lastWrite: optional(wide) });
const offer = union<Offer>({
  install: { token },
  admit: { token },
  admitInOrder: { token, write: wide },
});
const refusal = union<Refusal>({
  stale: { offered: token, highest: token },
  outOfOrder: { offered: wide, last: wide },
});
const verdict: Codec<{ state: State; verdict: Verdict }> = struct({
  state,
  verdict: union<Verdict>({ ok: {}, refused: { refusal } }),
});

/** The fence has seen a newer token. Do not apply the write. */
export class StaleTokenError extends Error {
  override readonly name = "StaleTokenError";

  constructor(
    readonly offered: Token,
    readonly highest: Token,
  ) {
    super(`stale token ${offered}: ${highest} is installed`);
  }
}

/** The same holder has already made this write or a later one. Do not apply the write. */
export class OutOfOrderError extends Error {
  override readonly name = "OutOfOrderError";

  constructor(
    readonly offered: bigint,
    readonly last: bigint,
  ) {
    super(`write ${offered} after write ${last} of the same holder`);
  }
}

/**
 * The check that a resource applies to writes: once a newer holder is installed, it rejects the writes of older
 * holders. Store `highest` with the data, and update both in one transaction.
 */
export class Fence {
  #state: State;

  /** Restores a fence from the `highest` token that the resource has stored, if any. */
  constructor(highest?: Token) {
    this.#state = { highest };
  }

  /** The highest token seen. Store it with the data. */
  get highest(): Token | undefined {
    return this.#state.highest;
  }

  /** Raises the fence to a new holder's token, before that holder first reads. Throws `StaleTokenError`. */
  install(token: Token): void {
    this.#offer({ kind: "install", token });
  }

  /**
   * Checks the token of a write, and throws `StaleTokenError` for an older holder. If the holder numbers its writes,
   * pass the number as `write`: a duplicate or reordered one throws `OutOfOrderError`.
   */
  admit(token: Token, write?: bigint): void {
    this.#offer(write === undefined ? { kind: "admit", token } : { kind: "admitInOrder", token, write });
  }

  #offer(offered: Offer): void {
    const length = module.write([state, this.#state], [offer, offered]);
    const answer = module.read(verdict, module.exports.fence_offer(length));
    this.#state = answer.state;
    if (answer.verdict.kind === "ok") return;
    const { refusal } = answer.verdict;
    throw refusal.kind === "stale"
      ? new StaleTokenError(refusal.offered, refusal.highest)
      : new OutOfOrderError(refusal.offered, refusal.last);
  }
}

/** One fence per key. A full map rejects new keys, because evicting a fence would admit a stale holder. */
export class FenceMap<Key> {
  readonly #fences = new Map<Key, Fence>();

  constructor(readonly capacity: number) {}

  get size(): number {
    return this.#fences.size;
  }

  highest(key: Key): Token | undefined {
    return this.#fences.get(key)?.highest;
  }

  /** Like `Fence.install`, for `key`. */
  install(key: Key, token: Token): void {
    this.#fence(key).install(token);
  }

  /** Like `Fence.admit`, for `key`. */
  admit(key: Key, token: Token, write?: bigint): void {
    this.#fence(key).admit(token, write);
  }

  /** Removes the fence of `key`. Do this only when none of its older holders can still write. */
  delete(key: Key): boolean {
    return this.#fences.delete(key);
  }

  #fence(key: Key): Fence {
    let fence = this.#fences.get(key);
    if (!fence) {
      if (this.#fences.size >= this.capacity) {
        throw new RangeError(`all ${this.capacity} places of the fence map are taken: make it larger`);
      }
      fence = new Fence();
      this.#fences.set(key, fence);
    }
    return fence;
  }
}
