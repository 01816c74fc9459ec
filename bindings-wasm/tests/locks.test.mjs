// LockManager on a store that lives in this process, and does what a test tells it to.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LeaseDeniedError, LeaseLostError, LockManager, StoreError } from "tenure";

import { inFakeTime } from "./fake-time.mjs";
import { memory } from "./portable/memory-store.mjs";

const unanswered = () => {
  throw new StoreError({ kind: "notSent" }, "the cable is cut");
};

/** Resolves when the signal aborts, with its reason. */
const aborted = (signal) =>
  new Promise((resolve) => signal.addEventListener("abort", () => resolve(signal.reason), { once: true }));

const patience = { timeout: 60_000 };

test("a callback runs under the lease, and its result comes back", patience, async () => {
  const store = memory();
  const locks = new LockManager(store);
  const result = await locks.request("nightly", async (lease) => {
    assert.equal(lease.token, 1n);
    assert.equal(lease.name, "nightly");
    assert.deepEqual(await locks.query(), { held: [{ name: "nightly", mode: "exclusive" }], pending: [] });
    return "done";
  });
  assert.equal(result, "done");
  assert.equal(store.holders.size, 0);
  assert.deepEqual(await locks.query(), { held: [], pending: [] });
});

test("a callback's error comes back, and the lease is released", patience, async () => {
  const store = memory();
  const broken = new Error("broken");
  const requested = new LockManager(store).request("nightly", () => {
    throw broken;
  });
  await assert.rejects(requested, broken);
  assert.equal(store.holders.size, 0);
});

test("two requests take turns", patience, async () => {
  const store = memory();
  let inside = 0;
  const work = async (lease) => {
    assert.equal(++inside, 1);
    await new Promise((resolve) => setImmediate(resolve));
    inside--;
    return lease.token;
  };
  const managers = [new LockManager(store), new LockManager(store)];
  const tokens = await Promise.all(managers.map((locks) => locks.request("nightly", work)));
  assert.deepEqual(tokens.toSorted(), [1n, 2n]);
});

test("ifAvailable gives null while somebody else has it", patience, async () => {
  const locks = new LockManager(memory());
  const lease = await locks.acquire("nightly");
  assert.equal(await locks.request("nightly", { ifAvailable: true }, (other) => other), null);
  assert.equal(await locks.acquire("nightly", { ifAvailable: true }), null);
  await lease[Symbol.asyncDispose]();
  const next = await locks.acquire("nightly", { ifAvailable: true });
  await next.release();
});

test("an aborted request leaves nothing behind", patience, async () => {
  const store = memory();
  const locks = new LockManager(store);
  const lease = await locks.acquire("nightly");
  const controller = new AbortController();
  const requested = locks.request("nightly", { signal: controller.signal }, () => assert.fail("it ran"));
  assert.deepEqual((await locks.query()).pending, [{ name: "nightly", mode: "exclusive" }]);
  controller.abort(new Error("never mind"));
  await assert.rejects(requested, /never mind/);
  assert.deepEqual((await locks.query()).pending, []);
  await lease.release();
  assert.equal(store.holders.size, 0);
  await assert.rejects(
    locks.request("nightly", { signal: controller.signal }, () => {}),
    /never mind/,
  );
});

test("a grant that comes after the abort is released", patience, async () => {
  const store = memory();
  const controller = new AbortController();
  const { ask } = store;
  store.ask = async (call) => {
    const reply = await ask(call);
    if (call.request.kind === "acquire") controller.abort(new Error("too slow"));
    return reply;
  };
  await assert.rejects(new LockManager(store).acquire("nightly", { signal: controller.signal }), /too slow/);
  while (store.holders.size > 0) await new Promise((resolve) => setImmediate(resolve));
});

test("what no store can give is refused, and says why", patience, async () => {
  const locks = new LockManager(memory());
  for (const options of [{ mode: "shared" }, { steal: true }]) {
    await assert.rejects(
      locks.request("nightly", options, () => assert.fail("it ran")),
      {
        name: "NotSupportedError",
        message: /has no (shared mode|steal): /,
      },
    );
  }
  await assert.rejects(locks.request("nightly"), /a request needs a function/);
  await assert.rejects(locks.acquire("é".repeat(513)), /a name has at most 1024 bytes, not 1026/);
  await assert.rejects(locks.acquire("nightly", { ttl: 0 }), /a TTL of 0µs is too short/);
});

test("a store that says no is named in the error", patience, async () => {
  const store = memory();
  const cause = new StoreError({ kind: "refused", permanent: true }, "wrong password");
  store.fault = () => {
    throw cause;
  };
  await assert.rejects(new LockManager(store).acquire("nightly"), (error) => {
    assert.ok(error instanceof LeaseDeniedError);
    assert.equal(error.reason, "failed");
    assert.equal(error.cause, cause);
    assert.match(error.message, /wrong password/);
    return true;
  });
});

test("an option that is undefined is left to the manager", patience, async () => {
  const store = memory();
  const terms = [];
  store.fault = ({ term }) => void terms.push(term);
  const locks = new LockManager(store, { ttl: 12_000 });
  await locks.request("nightly", { ttl: undefined }, () => {});
  assert.equal(terms[0], 12_000_000);
});

test("a lease that cannot be renewed aborts its signal, then ends", patience, () =>
  inFakeTime(async () => {
    const store = memory();
    const locks = new LockManager(store, { ttl: 60_000 });
    let lease;
    const requested = locks.request("nightly", async (held) => {
      lease = held;
      store.fault = unanswered;
      const reason = await aborted(held.signal);
      assert.ok(reason instanceof LeaseLostError);
      assert.match(reason.cause.message, /the cable is cut/);
      await new Promise(() => {});
    });
    await assert.rejects(requested, { name: "LeaseLostError", reason: "expired", lock: "nightly" });
    assert.throws(() => lease.token, LeaseLostError);
    assert.ok(lease.signal.aborted);
  }),
);

test("a lease that the store has forgotten is lost at once", patience, () =>
  inFakeTime(async () => {
    const store = memory();
    const requested = new LockManager(store, { ttl: 60_000 }).request("nightly", () => {
      store.holders.clear();
      return new Promise(() => {});
    });
    await assert.rejects(requested, { name: "LeaseLostError", reason: "gone" });
  }),
);

test("a callback that was blocked for longer than the term does not pass for a success", patience, async () => {
  const requested = new LockManager(memory(), { ttl: 12_000 }).request("nightly", (lease) => {
    const signal = lease.signal;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 12_100);
    // No timer could run; the clock is asked.
    assert.throws(() => lease.token, LeaseLostError);
    assert.ok(signal.aborted);
  });
  await assert.rejects(requested, { name: "LeaseLostError", reason: "expired" });
});

test("a store that lost its memory is noticed", patience, async () => {
  const store = memory();
  const locks = new LockManager(store);
  for (const token of [1n, 2n]) {
    await locks.request("nightly", (lease) => {
      assert.equal(lease.token, token);
      assert.equal(lease.tokenWentBack, undefined);
    });
  }
  store.forget();
  await locks.request("nightly", (lease) => assert.deepEqual(lease.tokenWentBack, { seen: 2n, got: 1n }));
});

test("a callback may give the lease back itself", patience, async () => {
  const result = await new LockManager(memory()).request("nightly", async (lease) => {
    await lease.release();
    return "done";
  });
  assert.equal(result, "done");
});

test("a released lease is over, and that is no loss", patience, async () => {
  const lease = await new LockManager(memory()).acquire("nightly");
  assert.equal(await lease.release(), true);
  assert.equal(await lease.release(), true);
  assert.throws(() => lease.token, { name: "LeaseLostError", reason: "released" });
  assert.equal(lease.signal.aborted, false);
});

test("a store that does not heed the signal holds nobody up", patience, async () => {
  const store = memory();
  const lease = await new LockManager(store, { ttl: 12_000 }).acquire("nightly");
  let asked = 0;
  store.fault = () => {
    asked++;
    return new Promise(() => {});
  };
  assert.equal(await lease.release(), false);
  assert.equal(asked, 1);
});

test("a failure that there is not counts as unknown", patience, async () => {
  const store = memory();
  store.fault = () => {
    store.fault = undefined;
    throw new StoreError({ kind: "refused", permanent: false, retryAfter: -1 }, "in a moment ago");
  };
  await new LockManager(store).request("nightly", () => {});
});

test("a watch that failed is over before the next one", patience, async () => {
  const given = new AbortController();
  const watches = [];
  const ask = ({ request: { kind }, signal }) => {
    if (kind !== "watch") return { kind: kind === "release" ? "released" : "busy" };
    watches.push(signal);
    if (watches.length === 2) given.abort();
    throw new Error("it cannot be verified");
  };
  const locks = new LockManager({ waiting: "pollAndWatch", ask });
  await assert.rejects(locks.acquire("nightly", { signal: given.signal }), { name: "AbortError" });
  assert.ok(watches[0].aborted);
});

test("an answer that makes no sense is none", patience, () =>
  inFakeTime(async () => {
    const store = memory();
    store.fault = (request) => request.kind === "acquire" && { kind: "granted", nonce: request.nonce, token: 0n };
    const locks = new LockManager(store, { ttl: 60_000 });
    await assert.rejects(locks.acquire("nightly", { ifAvailable: true }), LeaseDeniedError);
  }),
);
