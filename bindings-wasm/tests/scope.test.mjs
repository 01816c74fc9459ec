// Leaving an `await using` scope reports what `request` reports.
import assert from "node:assert/strict";
import { test } from "node:test";

import { LockManager, StoreError, memory } from "tenure";
import { checkpoint, explorePauses, lose } from "tenure/testing";
import { detach, release } from "tenure/ticket";

import { skipper } from "./skip-time.mjs";

const limit = { timeout: 60_000 };
const TTL = 3_600_000;

async function inScope(acquiring, work) {
  await using lease = await acquiring;
  await work(lease);
}

const KINDS = {
  "an exclusive lease": ["", "job", {}],
  "a reader": ["", "job", { mode: "shared" }],
  "a permit": ["", "job", { limit: 2 }],
  "a turn": ["", "job", { oncePer: 86_400_000 }],
  "a multi-lock": ["All", ["data", "job"], {}],
};

/** What happens during the work, and the reason of the `LeaseLostError` that follows, if any. */
const EVENTS = {
  nothing: [() => {}],
  "a release": [({ lease }) => lease.release()],
  "a release that fails": [
    ({ answerRelease }) => answerRelease(() => Promise.reject(new StoreError({ kind: "unknown" }, "reset"))),
  ],
  "a loss": [({ store }) => lose(store, "job"), "sessionLost"],
  "a loss and a release": [({ store, lease }) => lose(store, "job") && lease.release(), "sessionLost"],
  "a loss that only the store knows": [({ answerRelease }) => answerRelease(() => ({ kind: "gone" })), "gone"],
  "an expiry that no timer has noticed": [({ skip }) => skip(2 * TTL), "expired"],
  "the manager's close": [({ locks }) => void locks.close(), "sessionLost"],
};

/** Resolves to the reason of the loss with which `run` rejects. */
async function lossIn(t, run, event, skip) {
  const store = memory();
  let releaseReply;
  const answerRelease = (reply) => (releaseReply = reply);
  const answered = (mode) => ({
    ...mode,
    ask: async (call) => (call.request.kind === "release" && releaseReply ? releaseReply() : mode.ask(call)),
  });
  const sharing = { ...store.sharing, readers: answered(store.sharing.readers) };
  const locks = new LockManager({ ...answered(store), sharing }, { ttl: TTL, onError() {} });
  t.after(() => locks.close());

  try {
    await run(locks, (lease) => event({ store, locks, lease, skip, answerRelease }));
    return undefined;
  } catch (error) {
    assert.equal(error.name, "LeaseLostError", error);
    return error.reason;
  }
}

for (const [kind, [suffix, names, options]] of Object.entries(KINDS)) {
  test(`the scope of ${kind} ends as its request does`, limit, async (t) => {
    const skip = skipper(t);
    const request = (locks, work) => locks[`request${suffix}`](names, options, work);
    const scope = (locks, work) => inScope(locks[`acquire${suffix}`](names, options), work);

    for (const [title, [event, reason]] of Object.entries(EVENTS)) {
      const reasons = [await lossIn(t, request, event, skip), await lossIn(t, scope, event, skip)];
      assert.deepEqual(reasons, [reason, reason], title);
    }
  });
}

test("a scope that has outlasted atMost throws", limit, async (t) => {
  const skip = skipper(t);
  const acquiring = new LockManager(memory(), { ttl: TTL }).acquire("job", { atMost: 600_000 });
  await assert.rejects(
    inScope(acquiring, () => skip(600_000)),
    { name: "LeaseLostError", atMost: 600_000 },
  );
});

test("the rest of a multi-lock is released, and a second disposal reports nothing", limit, async () => {
  const locks = new LockManager(memory());
  const leases = await locks.acquireAll(["data", "job"]);
  lose(locks, "job");

  await assert.rejects(leases[Symbol.asyncDispose](), { lock: "job" });
  assert.equal(await locks.request("data", { ifAvailable: true }, Boolean), true);
  await leases[Symbol.asyncDispose]();
});

test("the scope's own error is kept beside the loss", limit, async () => {
  const locks = new LockManager(memory());
  const own = new Error("the work's own");
  await assert.rejects(
    inScope(locks.acquire("job"), () => Promise.reject(own)),
    (error) => error === own,
  );

  const both = await inScope(locks.acquire("job"), () => lose(locks, "job") && Promise.reject(own)).catch(
    (error) => error,
  );
  assert.deepEqual([both.name, both.error.name, both.suppressed], ["SuppressedError", "LeaseLostError", own]);
});

test("a lease that a ticket has taken is neither lost nor released", limit, async () => {
  const locks = new LockManager(memory(), { ttl: TTL });
  let ticket;
  await inScope(locks.acquire("job"), async (lease) => (ticket = await detach(lease)));
  assert.equal(await release(locks, ticket.expose()), true);
});

test("an exploration takes a scope's loss for an outcome, but not the error that it suppresses", limit, async () => {
  const kinds = new Set();
  const explore = (lastStep) =>
    explorePauses({
      setup() {},
      work: (store) =>
        inScope(new LockManager(store).acquire("job"), (lease) => checkpoint().then(() => lastStep(lease))),
      check: (paused) => void kinds.add(paused.kind),
      isBlocked: () => false,
    });

  await explore((lease) => lease.check());
  assert.ok(kinds.has("lease_lost"));
  await assert.rejects(
    explore((lease) => assert.ok(!lease.signal.aborted)),
    { name: "ExplorationError" },
  );
});
