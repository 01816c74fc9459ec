import type { Token } from "../base/vocabulary.js";

/** How many locks are remembered. */
const CAPACITY = 1_000;

/** The highest token of each recently used lock, with which a store that lost its data is detected. */
export class TokenHistory {
  readonly #tokens = new Map<string, Token>();

  highest(name: string): Token | undefined {
    return this.#tokens.get(name);
  }

  record(name: string, token: Token): void {
    const highest = this.#tokens.get(name);
    this.#tokens.delete(name);
    this.#tokens.set(name, highest !== undefined && highest > token ? highest : token);
    if (this.#tokens.size > CAPACITY) this.#tokens.delete(this.#tokens.keys().next().value!);
  }
}
