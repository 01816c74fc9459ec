import assert from "node:assert/strict";
import { test } from "node:test";

import { Fence, FenceMap, Lease, OutOfOrderError, StaleTokenError } from "tenure";
import { Quorum } from "tenure/quorum";

test("a fence refuses an older holder once a newer one is installed", () => {
  const fence = new Fence();
  fence.admit(33n);
  fence.install(34n);
  assert.throws(
    () => fence.admit(33n),
    (error) => error instanceof StaleTokenError && error.offered === 33n && error.highest === 34n,
  );
  fence.admit(34n);
  assert.equal(fence.highest, 34n);
  assert.throws(() => new Fence(34n).admit(33n), /stale token 33: 34 is installed/);
});

test("a fence refuses a holder's own duplicates", () => {
  const fence = new Fence();
  fence.admit(33n, 1n);
  fence.admit(33n, 2n);
  assert.throws(() => fence.admit(33n, 2n), OutOfOrderError);
  fence.admit(34n, 1n);
});

test("what is no token is refused in words", () => {
  for (const token of [0n, -1n, 1n << 63n, 33, "33"]) {
    assert.throws(() => new Fence().admit(token), /is not a fencing token: it must be a bigint from 1 to 2\^63 - 1/);
  }
});

test("a full fence map refuses a new key, and forgets none", () => {
  const fences = new FenceMap(2);
  fences.install("a", 2n);
  fences.admit("b", 1n);
  assert.throws(() => fences.admit("c", 1n), /its capacity of 2/);
  assert.throws(() => fences.admit("a", 1n), StaleTokenError);
  fences.delete("b");
  fences.admit("c", 1n);
  assert.equal(fences.highest("c"), 1n);
});

test("the machines are driven by hand", () => {
  const lease = new Lease({ term: 12_000_000 }, 7);
  lease.handle(1_000, { kind: "acquire", entropy: 5n, wait: { kind: "once" } });
  const { kind, op, request, respondBy } = lease.poll();
  assert.equal(kind, "request");
  assert.deepEqual(op, { instance: 7, generation: 1, sequence: 1 });
  assert.deepEqual(request, { kind: "acquire", nonce: 5n, term: 12_000_000, block: false });
  assert.ok(respondBy > 1_000);
  assert.equal(lease.poll().kind, "wait");

  const promise = { kind: "term", term: 12_000_000 };
  lease.handle(2_000, { kind: "reply", op, reply: { kind: "granted", nonce: 5n, token: 34n, promise } });
  assert.equal(lease.poll().event.kind, "acquired");
  assert.equal(lease.held(2_000).token, 34n);
  assert.equal(lease.held(12_001_000), undefined);

  const quorum = new Quorum(3);
  quorum.handle(1_000, { kind: "acquire", entropy: 5n, wait: { kind: "once" } });
  assert.deepEqual([quorum.poll(), quorum.poll(), quorum.poll()].map(({ node }) => node).toSorted(), [0, 1, 2]);
});

test("a setting that makes no sense is refused in words", () => {
  assert.throws(() => new Lease({ term: 1 }), /a TTL of 1µs is too short: use at least 1ms/);
  assert.throws(() => new Lease({ ttl: 1 }), /a machine has no setting "ttl"/);
  assert.throws(() => new Quorum(4), /a quorum has 3 or 5 nodes, not 4/);
  assert.throws(() => new Lease().handle(0, { kind: "aquire" }), /"aquire" is not one of acquire, release/);
});
