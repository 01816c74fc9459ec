// What Tenure has in common with the Web Locks API. Each case takes a manager and a name that is not in use. They run in
// every runtime, and also against Chromium's own `navigator.locks`, which shows that they describe the standard.

function equal(actual, expected) {
  const [got, wanted] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (got !== wanted) throw new Error(`expected ${wanted}, but got ${got}`);
}

const rejection = (promise) =>
  promise.then(
    () => Promise.reject(new Error("expected a rejection")),
    (error) => error,
  );

function never() {
  throw new Error("this callback must not run");
}

/** Takes the lock, and resolves to a function that releases it. */
function hold(locks, name) {
  return new Promise((resolve, reject) => {
    const done = locks.request(name, () => new Promise((finish) => resolve(() => (finish(), done))));
    done.catch(reject);
  });
}

export const cases = {
  async "the lock has a name and a mode"(locks, name) {
    equal(await locks.request(name, (lock) => [lock.name, lock.mode]), [name, "exclusive"]);
    equal(await locks.request(42, (lock) => lock.name), "42");
    equal(await locks.request("", (lock) => lock.name), "");
  },

  async "the callback runs later, and its result or error comes back"(locks, name) {
    let ran = false;
    const result = locks.request(name, async () => (ran = "result"));
    equal(ran, false);
    equal(await result, "result");
    const thrown = { reason: "not an Error" };
    equal((await rejection(locks.request(name, () => Promise.reject(thrown)))) === thrown, true);
    equal(await locks.request(name, { ifAvailable: true }, Boolean), true);
  },

  async "wrong arguments reject with a TypeError"(locks, name) {
    const calls = [
      [],
      [name],
      [name, {}],
      [name, never, undefined],
      [name, "options", never],
      [Symbol(), never],
      ...["exclusiv", null, 1].map((mode) => [name, { mode }, never]),
      ...["signal", 1, true, {}, never].map((signal) => [name, { signal }, never]),
    ];
    for (const call of calls) equal((await rejection(locks.request(...call))).name, "TypeError");
  },

  async "absent options and unknown ones are ignored"(locks, name) {
    for (const options of [undefined, null, { unknown: 1 }, { mode: undefined, signal: undefined }]) {
      equal(await locks.request(name, options, Boolean), true);
    }
  },

  async "requests are granted in the order in which they were made"(locks, name) {
    const numbers = Array.from({ length: 50 }, (_, number) => number);
    const granted = [];
    await Promise.all(numbers.map((number) => locks.request(name, () => void granted.push(number))));
    equal(granted, numbers);
  },

  async "a request made inside the callback goes behind those that wait"(locks, name) {
    const granted = [];
    let inner;
    const first = locks.request(name, () => void (inner = locks.request(name, () => granted.push("inner"))));
    await Promise.all([first, locks.request(name, () => granted.push("waiting"))]);
    await inner;
    equal(granted, ["waiting", "inner"]);
  },

  async "other names do not wait"(locks, name) {
    equal(await locks.request(name, () => locks.request(`${name} 2`, Boolean)), true);
  },

  async "ifAvailable gives null behind a holder or an earlier request"(locks, name) {
    const attempt = () => locks.request(name, { ifAvailable: true }, (lock) => lock && "granted");
    equal(await Promise.all([locks.request(name, attempt), attempt()]), [null, null]);
    equal(await attempt(), "granted");
  },

  async "an abort rejects with its reason, and the others keep their order"(locks, name) {
    const release = await hold(locks, name);
    const [controller, reason, granted] = [new AbortController(), new Error("never mind"), []];
    const before = locks.request(name, () => granted.push("before"));
    const aborted = rejection(locks.request(name, { signal: controller.signal }, never));
    const after = locks.request(name, () => granted.push("after"));
    controller.abort(reason);
    equal((await aborted) === reason, true);
    await Promise.all([release(), before, after]);
    equal(granted, ["before", "after"]);
  },

  async "an abort before the callback rejects, and leaves the lock free"(locks, name) {
    equal(await rejection(locks.request(name, { signal: AbortSignal.abort("early") }, never)), "early");
    const controller = new AbortController();
    const aborted = rejection(locks.request(name, { signal: controller.signal }, never));
    controller.abort();
    equal((await aborted).name, "AbortError");
    equal(await locks.request(name, Boolean), true);
  },

  async "an abort inside the callback has no effect"(locks, name) {
    const controller = new AbortController();
    equal(await locks.request(name, { signal: controller.signal }, async () => (controller.abort(), "done")), "done");
  },

  async "query() returns a snapshot of holders and waiters"(locks, name) {
    const own = (entries) => entries.filter((entry) => entry.name === name);
    const release = await hold(locks, name);
    const waiting = [locks.request(name, Boolean), locks.request(name, Boolean)];
    (await locks.query()).held.forEach((entry) => (entry.name = "changed"));
    const { held, pending } = await locks.query();
    const [{ clientId }] = own(held);
    equal(typeof clientId, "string");
    const describe = (entries) => own(entries).map((entry) => [entry.mode, entry.clientId]);
    const entry = ["exclusive", clientId];
    equal([describe(held), describe(pending)], [[entry], [entry, entry]]);
    await Promise.all([release(), ...waiting]);
    const after = await locks.query();
    equal([own(after.held), own(after.pending)], [[], []]);
  },
};

/** Runs all cases, and returns the failures. */
export async function failures(locks) {
  const failed = [];
  for (const [title, check] of Object.entries(cases)) {
    await check(locks, title).catch((error) => failed.push(`${title}: ${error.message}`));
  }
  return failed;
}
