/** A store in this process, which waiters poll. `store.fault(request)` may throw, or return another reply. */
export function memory() {
  const holders = new Map();
  let token = 0n;
  const ask = async ({ lock, request }) => {
    const other = store.fault?.(request);
    if (other) return other;
    const { kind, nonce, term } = request;
    const holder = holders.get(lock);
    if (kind === "acquire") {
      if (holder && holder.nonce !== nonce) return { kind: "busy", holder: holder.token };
      if (!holder) holders.set(lock, { nonce, token: ++token });
      return { kind: "granted", nonce, token: holders.get(lock).token, promise: { kind: "term", term } };
    }
    if (holder?.nonce !== nonce) return { kind: "gone" };
    if (kind === "renew") return { kind: "renewed", term };
    holders.delete(lock);
    return { kind: "released" };
  };
  const store = { ask, holders, forget: () => (token = 0n) };
  return store;
}

/** Like `memory`, with the fences that periods need. `store.fenceFault()` may throw, or delay a request. */
export function fencedMemory() {
  const store = Object.assign(memory(), { fences: new Map() });
  store.raiseFence = async (resource, token) => {
    await store.fenceFault?.();
    const highest = store.fences.get(resource) ?? 0n;
    if (token < highest) return highest;
    store.fences.set(resource, token);
  };
  return store;
}
