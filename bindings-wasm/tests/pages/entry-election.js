// An election on two stores that share their data. It runs in Node, in a bundle and in a Worker.

/** Resolves to the values that an observer reads before a campaign, twice during it, and after it. */
export async function elect(Election, [store, sameStore], name) {
  const observer = new Election(sameStore, name);
  const seen = [await observer.leader()];

  await new Election(store, name).campaign("first", async (leadership) => {
    for await (const leader of observer.leaders()) {
      if (leader?.token !== leadership.token) continue;

      seen.push(leader.value);
      if (leader.value === "second") break;
      leadership.proclaim("second");
    }
  });

  return [...seen, await observer.leader()];
}

export const EXPECTED = [null, "first", "second", null];
