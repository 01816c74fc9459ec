/** How many names of one list are authorised or read at a time. */
const CONCURRENCY = 10;

/** Maps `items` in groups, and starts no further group after a failure. */
export async function mapBounded<Item, Result>(items: Item[], map: (item: Item) => Promise<Result>): Promise<Result[]> {
  const results: Result[] = [];
  while (results.length < items.length) {
    results.push(...(await Promise.all(items.slice(results.length, results.length + CONCURRENCY).map(map))));
  }
  return results;
}
