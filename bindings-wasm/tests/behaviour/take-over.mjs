// Holder records, lists and take-overs on every store. The cases run in Node and inside workerd, like `endpointCases`.
import assert from "node:assert/strict";

import { lockEndpoint } from "tenure/server";

import { NONCE, post } from "./endpoint.mjs";
import { sleep, until } from "./helpers.mjs";

export const FRESH = "f".repeat(32);
const lost = { name: "LeaseLostError" };

/** Users whose names start with a capital letter have a value. */
function authorize({ headers }) {
  const user = headers.get("User");
  return user && { id: `id-${user}`, value: /^[A-Z]/.test(user) ? user : undefined };
}

/** Returns an endpoint that allows every take-over, and the requests of its users for one lock. */
export function site(store, name, options) {
  const errors = [];
  const defaults = { authorize, allowTakeOver: () => true, onError: (error) => errors.push(error) };
  const endpoint = lockEndpoint(store, { ...defaults, ...options });
  const send = (user, fields) => post(endpoint, user, { name, ...fields });
  const list = (user, names) => post(endpoint, user, { kind: "list", names });
  const row = async (user = "Carol") => (await list(user, [name])).locks[0];
  const acquire = (user, ttl = 50_000) => send(user, { kind: "acquire", nonce: NONCE, ttl });
  /** A slow store writes the record after the response. */
  const recorded = async (user) => (await until(async () => (await row(user)).own), row());
  return {
    errors,
    list,
    row,
    acquire,
    recorded,
    edit: async (user) => ({ token: (await acquire(user)).token, ...(await recorded(user)) }),
    observe: () => send("Carol", { kind: "observe" }),
    renew: (user, { token }) => send(user, { kind: "renew", nonce: NONCE, token, ttl: 60_000 }),
    release: (user, nonce = NONCE) => send(user, { kind: "release", nonce }),
    publish: (user, { token }, value = "") => send(user, { kind: "publish", nonce: NONCE, token, edition: 1, value }),
    takeOver: (user, { grant, token }, fields) =>
      send(user, { kind: "takeOver", nonce: FRESH, ttl: 50_000, grant, token, ...fields }),
    verify: (user, { token }, nonce = NONCE) => endpoint.verify(`id-${user}`, name, `${token}.${nonce}`),
  };
}

export const timeout = () => AbortSignal.timeout(30_000);
export const outcome = ({ code, kind }) => code ?? kind;
export const ask = (store, lock, request) =>
  store.ask({ lock, request: { term: 50e6, block: false, ...request }, signal: timeout(), hint() {} });

/** Runs `attempt`, and checks that the holder's lease, its record and the fence are unchanged. */
async function changesNothing(store, name, attempt) {
  const app = site(store, name);
  const [before, row] = [await app.observe(), await app.row()];
  const write = () => store.raiseFence(name, BigInt(before.token), timeout());
  assert.equal(await write(), undefined);
  await sleep(30);
  const { remaining } = await app.observe();
  await attempt(before);
  const after = await app.observe();
  assert.deepEqual([{ ...after, remaining: 0 }, await app.row()], [{ ...before, remaining: 0 }, row]);
  assert.ok(after.remaining <= remaining);
  for (const token of [before.token, BigInt(before.token) + 1n]) {
    await assert.rejects(app.verify("Mallory", { token }, FRESH), lost);
  }
  assert.equal(await write(), undefined);
}

/** Checks that Mallory's take-over of the current grant gets `expected`. */
export const refuses = (store, name, expected, options, fields) =>
  changesNothing(store, name, async (seen) => {
    assert.equal(outcome(await site(store, name, options).takeOver("Mallory", seen, fields)), expected);
  });

const cases = {
  async "a holder is shown without publishing, until its release"(app) {
    const { grant, token } = await app.edit("Alice");
    await app.verify("Alice", { token });
    assert.equal(outcome(await app.renew("Alice", { token })), "renewed");
    assert.deepEqual(await app.row(), { state: "held", value: "Alice", grant, token });
    const seen = await app.observe();
    assert.deepEqual([seen.kind, seen.value, seen.grant, seen.token], ["leader", "Alice", grant, token]);
    await app.release("Alice");
    assert.deepEqual([await app.row(), outcome(await app.observe())], [{ state: "free" }, "nobody"]);
  },

  async "pages see the published value of a user who has none, and never an ID"(app) {
    const { grant, token } = await app.edit("alice");
    assert.deepEqual([await app.row(), outcome(await app.observe())], [{ state: "held", grant, token }, "nobody"]);
    for (const value of ["", "-", "7 a\nb"]) {
      await app.publish("alice", { token }, value);
      assert.deepEqual(await app.row(), { state: "held", value, grant, token });
    }
  },

  async "a list has a row for each name, and a refused one reveals nothing"(app, store, name) {
    const names = Array.from({ length: 99 }, (_, index) => `${name}/${index}`).concat("__tenure:1:token");
    await ask(store, names[0], { kind: "acquire", nonce: 1n });
    await ask(store.sharing.readers, names[1], { kind: "acquire", nonce: 1n });
    await site(store, names[2]).edit("Alice");
    const edited = await site(store, names[98]).edit("Bob");
    const viewer = site(store, name, {
      authorize: (_, one, observing) => observing && !names.slice(2, 4).includes(one) && "viewer",
    });
    const [held, denied, free] = ["held", "denied", "free"].map((state) => ({ state }));
    const expected = [held, held, denied, denied, ...Array(94).fill(free), edited, denied];
    assert.deepEqual((await viewer.list(null, names)).locks, expected);
    assert.deepEqual((await app.list("Carol", [names[98], name, names[98]])).locks, [edited, free, edited]);
    assert.equal(outcome(await viewer.observe()), "nobody");
    for (const kind of ["acquire", "renew", "publish", "release", "takeOver"]) {
      assert.equal(outcome(await viewer[kind](null, edited)), "denied");
    }
    for (const bad of [[...names, name], [7], ["\ud800"], name]) {
      assert.equal(outcome(await app.list("Carol", bad)), "malformed");
    }
  },

  async "a take-over needs a login and the hook's consent"(app, store, name) {
    await app.edit("Alice");
    await refuses(store, name, "denied", { authorize: () => null });
    for (const allowTakeOver of [undefined, async () => false, () => {}]) {
      await refuses(store, name, "take_over_denied", { allowTakeOver });
    }
    for (const allowTakeOver of [() => "no", () => assert.fail()]) {
      await refuses(store, name, "application", { allowTakeOver });
    }
    await refuses(store, name, "ttl", {}, { ttl: 60_001 });
    assert.deepEqual(await site(store, name, { allowTakeOver: undefined }).row(), { state: "held", value: "Alice" });
  },

  async "the hook gets both users in full, the name and the request"(app, store, name) {
    const holder = { id: "\ufeffü &user=+%\0".repeat(40), value: "ü\n&".repeat(1_024) };
    const seen = await site(store, name, { authorize: () => holder }).edit("Alice");
    let asked;
    await site(store, name, { allowTakeOver: (...given) => void (asked = given) }).takeOver("Bob", seen);
    assert.equal(asked.pop().headers.get("User"), "Bob");
    assert.deepEqual(asked, [{ id: "id-Bob", value: "Bob" }, holder, name]);
  },

  async "no request or value marks the grant of an endpoint without the hook"(app, store, name) {
    const user = "alice&takeable=1&";
    const grant = await site(store, name, { allowTakeOver: undefined }).edit(user);
    assert.equal((await app.acquire(user)).token, grant.token);
    assert.deepEqual(await app.row(), { state: "held" });
    await app.renew(user, grant);
    await app.publish(user, grant, "takeable=1&");
    assert.deepEqual(await app.row(), { state: "held", value: "takeable=1&" });
    await refuses(store, name, "not_takeable");
    await refuses(store, name, "unsupported", {}, { takeable: true });
  },

  async "no repeat marks a grant that has no record"(app, store, name) {
    await app.publish("Alice", await app.edit("Alice"));
    const { nonce } = (await store.leaders.look(name, timeout())).leader;
    const falseRepeat = (token) => app.takeOver("Alice", { grant: FRESH, token: `${token - 1n}` }, { nonce: NONCE });
    const marks = [];
    for (const repeat of [() => app.acquire("Alice"), falseRepeat]) {
      await app.release("Alice");
      await repeat((await ask(store, name, { kind: "acquire", nonce })).token);
      marks.push((await app.recorded("Alice")).grant);
    }
    assert.deepEqual(marks, [undefined, undefined]);
    await refuses(store, name, "not_takeable");
  },

  async "a direct client is never taken over, also beside a stale record"(app, store, name) {
    const stale = await app.edit("Alice");
    await app.publish("Alice", stale);
    const { nonce } = (await store.leaders.look(name, timeout())).leader;
    for (const direct of [nonce, 7n]) {
      await ask(store, name, { kind: "release", nonce });
      const { token } = await ask(store, name, { kind: "acquire", nonce: direct });
      const value = `tenure:1:nonce=${direct.toString(16).padStart(32, "0")}&takeable=1&user=a`;
      await store.leaders.proclaim(name, { nonce: direct, token, edition: 1 }, value, timeout());
      assert.deepEqual(await app.row("Alice"), { state: "held", value });
      await refuses(store, name, "not_takeable");
      await refuses(store, name, "gone", {}, { grant: stale.grant, token: stale.token });
    }
  },

  async "a take-over needs the grant, its token and a fresh nonce"(app, store, name) {
    await app.acquire("Alice");
    await app.release("Alice");
    const seen = await app.edit("Alice");
    const [lower, higher] = [-1n, 1n].map((step) => ({ token: `${BigInt(seen.token) + step}` }));
    for (const fields of [{ grant: NONCE }, lower, higher]) await refuses(store, name, "gone", {}, fields);
    await changesNothing(store, name, async () => {
      assert.equal(outcome(await app.takeOver("Alice", seen, { nonce: NONCE })), "malformed");
      assert.equal(outcome(await app.takeOver("Alice", { grant: NONCE, ...lower }, { nonce: NONCE })), "gone");
    });
  },

  async "a grant that ends while the hook decides is not replaced"(app, store, name) {
    // Alice's next grant has the same nonce.
    for (const next of [undefined, "Alice", "Bob"]) {
      let expected;
      async function allowTakeOver() {
        await app.release("Alice");
        expected = next ? await app.edit(next) : { state: "free" };
        return true;
      }
      const seen = await app.edit("Alice");
      assert.equal(outcome(await site(store, name, { allowTakeOver }).takeOver("Mallory", seen)), "gone");
      assert.equal(outcome(await app.takeOver("Mallory", seen)), "gone");
      assert.deepEqual(await app.row(), expected);
    }
  },

  async "a grant that expires while the hook decides is not replaced"(app, store, name) {
    const { grant } = await app.edit("Alice");
    await app.release("Alice");
    const { token } = await app.acquire("Alice", 600);
    const allowTakeOver = () => until(async () => (await app.row()).state === "free").then(() => true);
    assert.notEqual(outcome(await site(store, name, { allowTakeOver }).takeOver("Bob", { grant, token })), "granted");
    assert.notEqual((await app.row()).value, "Bob");
  },

  async "one of many take-overs wins, and so does each copy of it"(app) {
    const seen = await app.edit("Alice");
    const users = ["B", "B", "C", "C", "D", "D"];
    const replies = await Promise.all(users.map((user) => app.takeOver(user, seen)));
    const winner = users[replies.findIndex((reply) => reply.token)];
    await app.recorded(winner);
    const { token } = await app.observe();
    assert.ok(BigInt(token) > BigInt(seen.token));
    for (const [at, reply] of replies.entries()) {
      assert.equal(reply.token ?? outcome(reply), users[at] === winner ? token : "gone");
    }
  },

  async "a repeat gets its grant unextended, and nothing once that has ended"(app, store, name) {
    const seen = await app.edit("Alice");
    const won = await app.takeOver("Bob", seen);
    await app.recorded("Bob");
    await changesNothing(store, name, async () => {
      assert.deepEqual(await site(store, name, { allowTakeOver: () => false }).takeOver("Bob", seen), won);
      await app.takeOver("Bob", seen, { ttl: 60_000 });
      for (const [user, fields] of [["Mallory"], ["Bob", { nonce: NONCE }], ["Bob", { grant: NONCE }]]) {
        assert.equal(outcome(await app.takeOver(user, seen, fields)), "gone");
      }
    });
    await app.release("Bob", FRESH);
    assert.deepEqual([outcome(await app.takeOver("Bob", seen)), await app.row()], ["gone", { state: "free" }]);
  },

  async "the old editor is told and changes nothing, also if it is the same user"(app, store, name) {
    for (const user of ["Alice", "Bob"]) {
      const seen = await app.edit("Alice");
      await app.publish("Alice", seen);
      const { leader } = await store.leaders.look(name, timeout());
      const won = await app.takeOver(user, seen);
      assert.equal((await app.recorded(user)).token, won.token);
      await changesNothing(store, name, async () => {
        for (const grant of [seen, won]) {
          for (const send of [app.renew, app.publish]) assert.equal(outcome(await send("Alice", grant)), "gone");
          await assert.rejects(app.verify("Alice", grant), lost);
        }
        assert.deepEqual([await app.acquire("Alice"), await app.release("Alice")].map(outcome), ["busy", "gone"]);
        // These had passed an instance's check before the take-over.
        assert.equal(outcome(await ask(store, name, { kind: "renew", nonce: leader.nonce, term: 60e6 })), "gone");
        await assert.rejects(store.leaders.proclaim(name, { ...leader, edition: 9 }, "late", timeout()));
      });
      assert.equal(outcome(await app.release(user, FRESH)), "released");
    }
  },

  async "a save that was verified before a take-over is fenced off after the new editor's load"(app, store, name) {
    const seen = await app.edit("Alice");
    const saving = await app.verify("Alice", seen);
    const loading = await app.verify("Bob", await app.takeOver("Bob", seen), FRESH);
    assert.equal(await store.raiseFence(name, loading, timeout()), undefined);
    assert.equal(await store.raiseFence(name, saving, timeout()), loading);
    await app.release("Bob", FRESH);
    assert.ok((await ask(store, name, { kind: "acquire", nonce: 1n })).token > loading);
  },

  async "a late record or erasure leaves the next grant alone"(app, store, name) {
    const followedBy = (step) => site({ ...store, ask: (call) => store.ask(call).finally(step) }, name);
    const plain = site(store, name, { allowTakeOver: undefined });
    await followedBy(async () => {
      await app.release("alice");
      await plain.edit("alice");
    }).acquire("alice");
    assert.deepEqual(await app.row("alice"), { state: "held", own: true });
    await followedBy(async () => plain.publish("alice", await plain.edit("alice"), "again")).release("alice");
    assert.deepEqual(await app.row("alice"), { state: "held", own: true, value: "again" });
  },
};

const connected = (run) => async (connect, name) => {
  const app = site(connect(), name);
  await run(app, connect(), name);
  // A slow machine may exceed the wait for an erasure.
  const failures = app.errors.filter(({ message }) => !/not erased: .* in time/.test(message));
  assert.deepEqual(failures, []);
};

export const takeOverCases = Object.fromEntries(Object.entries(cases).map(([title, run]) => [title, connected(run)]));
