// Collections that last as long as a manager or a store, and get an entry for each lock.
//
// V8 rebuilds a table after a few deletions, in the generation of the previous one, and the abandoned table keeps its
// entries. In the old generation, that keeps most ended leases alive until a full collection. A copy is young again.

/** How many more deletions than it has entries a table gets before it is copied, which keeps their cost constant. */
const SPARE_DELETIONS = 256;

/** A part of `Map`. An iterator may miss the changes that are made while it is in use. */
export class ChurningMap<Key, Value> {
  #entries = new Map<Key, Value>();
  #deletions = 0;

  get size(): number {
    return this.#entries.size;
  }

  has(key: Key): boolean {
    return this.#entries.has(key);
  }

  get(key: Key): Value | undefined {
    return this.#entries.get(key);
  }

  set(key: Key, value: Value): void {
    this.#entries.set(key, value);
  }

  delete(key: Key): void {
    if (!this.#entries.delete(key)) return;
    this.#deletions++;
    if (this.#deletions < this.size + SPARE_DELETIONS) return;

    this.#entries = new Map(this.#entries);
    this.#deletions = 0;
  }

  keys(): MapIterator<Key> {
    return this.#entries.keys();
  }
}

/** The same for `Set`. */
export class ChurningSet<Value> extends ChurningMap<Value, true> {
  add(value: Value): void {
    this.set(value, true);
  }

  [Symbol.iterator](): MapIterator<Value> {
    return this.keys();
  }
}
