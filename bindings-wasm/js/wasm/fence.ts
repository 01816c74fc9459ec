import { instanceTag } from "../base/instance-tag.js";
import { recogniseCopies } from "../base/errors.js";
import type { FenceResult, FenceState, SharedFenceState } from "../generated/types.js";
import { wasm } from "./module.js";
import type { Token } from "../base/vocabulary.js";

/** The token of a reader. Check it with a read fence, and never use it for a write. */
export type ReadToken = bigint;

/** The fence has seen a newer token. Do not apply the write. */
export class StaleTokenError extends Error {
  override readonly name = "StaleTokenError";

  constructor(
    readonly offered: Token,
    readonly highest: Token,
    /** @internal */
    advice = "",
  ) {
    super(`stale token ${offered}: ${highest} is installed${advice}`);
  }
}

/** Returns the error of a fence in a store, which also names the causes that are not another holder. @internal */
export function staleToken(offered: Token, highest: Token): StaleTokenError {
  const advice =
    "; either a newer holder has the lock, or two lock stores share this fence, or the store lost data and its " +
    `tokens went back: in that case, raise the store's token counter above ${highest}, or reset the fence`;
  return new StaleTokenError(offered, highest, advice);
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

recogniseCopies({ StaleTokenError, OutOfOrderError });

/**
 * The check that a resource applies to writes: once a newer holder is installed, it rejects the writes of older
 * holders. Store `highest` with the data, and update both in one transaction.
 */
export class Fence {
  #state: FenceState;

  /** Restores a fence from the `highest` token that the resource has stored, if any. */
  constructor(highest?: Token) {
    this.#state = { highest };
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "Fence");
  }

  /** The highest token seen. Store it with the data. */
  get highest(): Token | undefined {
    return this.#state.highest;
  }

  /** Raises the fence to a new holder's token, before that holder first reads. Throws `StaleTokenError`. */
  install(token: Token): void {
    this.admit(token);
  }

  /**
   * Checks the token of a write, and throws `StaleTokenError` for an older holder. If the holder numbers its writes,
   * pass the number as `write`: a duplicate or reordered one throws `OutOfOrderError`.
   */
  admit(token: Token, write?: bigint): void {
    const result: FenceResult = wasm().fence_admit(this.#state, token, write);
    if (result.kind === "stale") throw new StaleTokenError(result.offered, result.highest);
    if (result.kind === "outOfOrder") throw new OutOfOrderError(result.offered, result.last);
    this.#state = result.state;
  }
}

/** What a `SharedFence` remembers about its readers. */
export interface ReadNote {
  /** The highest token when the note was made. */
  at: Token;
  /** The last writer before it, if there was one. */
  written: Token | undefined;
}

/**
 * A `Fence` that also checks readers: once a holder is installed, it rejects older holders that conflict with it.
 * Readers never reject each other. Store `highest` and `note` with the data, and update all in one transaction.
 */
export class SharedFence {
  #state: SharedFenceState;

  /** Restores a fence from what the resource has stored, if anything. */
  constructor(highest?: Token, note?: ReadNote) {
    this.#state = { highest, at: note?.at, written: note?.written };
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "SharedFence");
  }

  get highest(): Token | undefined {
    return this.#state.highest;
  }

  get note(): ReadNote | undefined {
    const { at, written } = this.#state;
    return at === undefined ? undefined : { at, written };
  }

  /** Like `Fence.install`, for a writer. */
  install(token: Token): void {
    this.admit(token);
  }

  /** Checks the token of a write. Throws `StaleTokenError` if a newer writer or reader is installed. */
  admit(token: Token): void {
    new Fence(this.highest).admit(token);
    this.#state.highest = token;
  }

  /** Installs a reader before its first read, after which older writers are rejected. Throws `StaleTokenError`. */
  installRead(token: ReadToken): void {
    this.#state = this.#withReader(token);
  }

  /** Checks the token of a read, and changes nothing. Throws `StaleTokenError` if a newer writer is installed. */
  admitRead(token: ReadToken): void {
    this.#withReader(token);
  }

  #withReader(token: ReadToken): SharedFenceState {
    const result: SharedFenceState | Token = wasm().fence_install_read(this.#state, token);
    if (typeof result === "bigint") throw new StaleTokenError(token, result);
    return result;
  }
}

/** One fence per key. A full map rejects new keys, because evicting a fence would admit a stale holder. */
export class FenceMap<Key> {
  readonly #fences = new Map<Key, Fence>();

  constructor(readonly capacity: number) {}

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "FenceMap");
  }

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
        throw new RangeError(`the fence map is full: increase its capacity of ${this.capacity}`);
      }
      fence = new Fence();
      this.#fences.set(key, fence);
    }
    return fence;
  }
}
