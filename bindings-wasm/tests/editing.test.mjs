// Simulates editing turns after `installFakeTime`. Every scenario also checks the invariants of editing-site.mjs.
import assert from "node:assert/strict";
import { test } from "node:test";

import { Site, failWith, loseReply, page } from "./simulation/editing-site.mjs";
import { between, chance, forSeeds, now, oneOf, sleep } from "./simulation/time.mjs";

const { LockManager, editingTurn, editorList } = await import("tenure/http");

function scenario(title, run, seeds = 2) {
  test(title, (t) => forSeeds(seeds, () => Site.run((site) => run(site, t))));
}

/** Alice edits, and Bob has seen that. */
async function pair(site, options) {
  const alice = site.tab("alice", options);
  assert.equal(await alice.turn.edit(), true);
  const bob = site.tab("bob");
  await sleep(200);
  return [alice, bob];
}

/** Routes the next request of one kind. */
function once(tab, kind, route) {
  tab.route = (request, send) => request.kind === kind && ((tab.route = undefined), route(request, send));
}

const never = () => new Promise(() => {});
const pauses = (requests) => requests.slice(1).map(({ at }, index) => at - requests[index].at);

scenario(
  "random users on a faulty network keep the invariants, and recover",
  async (site) => {
    const options = () => ({
      ttl: oneOf(6_000, 30_000),
      idleTimeout: oneOf(8_000, 40_000),
      saveTimeout: oneOf(2_000, 10_000),
    });
    const tabs = ["alice", "alice", "bob"].map((user) => site.tab(user, options()));
    const late = (_, send) => sleep(between(0, 7_000)).then(() => send());
    const faults = [
      loseReply,
      never,
      late,
      site.oldInstance,
      ...[401, 404, 429, 502].map((status) => failWith(status)),
    ];
    let isAsking = false;
    const ask = (begin) => ((isAsking = true), begin(), (isAsking = false));
    const watchers = tabs.map((tab) =>
      tab.turn.subscribe(({ status }) => {
        if (status !== "viewing" && tab.states.at(-2).status === "viewing") tab.expect(isAsking, "began by itself");
      }),
    );
    for (let step = 0; step < 80; step++) {
      const tab = (chance(0.4) && tabs.find(({ state }) => state.status !== "viewing")) || oneOf(...tabs);
      const [fault, rate] = [oneOf(...faults), oneOf(0, 0, 0.3, 1)];
      oneOf(
        () => ask(tab.turn.edit),
        () => ask(tab.turn.takeOver),
        () => tab.save(`${step}`, oneOf(50, 1_500, 15_000)).catch(() => {}),
        oneOf(tab.turn.touch, tab.turn.done),
        () => (tab.route = (request, send) => chance(rate) && fault(request, send)),
        () => (tab.loadTime = oneOf(10, 10, 500, 9_000)),
        () => page.setHidden(chance(0.25)),
        () => chance(0.3) && (chance(0.5) ? page.freeze(between(1_000, 40_000)) : (page.leave(), page.restore())),
      )();
      for (const one of tabs) one.checkLease();
      await sleep(oneOf(1, 30, 300, 3_000));
      for (const one of tabs) one.checkLease();
    }
    page.setHidden(false);
    for (const tab of tabs) Object.assign(tab, { route: undefined, loadTime: 10 });
    await sleep(100_000);
    for (const tab of tabs) {
      const { status, editor, error, pollError, reason } = tab.state;
      assert.deepEqual([status, editor, Boolean(error), pollError], ["viewing", null, reason === "failed", undefined]);
    }
    for (const { turn } of tabs) {
      isAsking = true;
      assert.equal(await turn.edit(), true);
      await turn.done();
    }
    for (const stop of watchers) stop();
  },
  20,
);

scenario("a tab only observes, also after it has found the lock busy", async (site) => {
  const [alice, bob] = await pair(site);
  assert.deepEqual([alice.state.editor.own, bob.state.editor.own, bob.state.editor.value], [true, false, "alice"]);
  assert.equal(await bob.turn.edit(), false);
  await alice.turn.done();
  await assert.rejects(alice.save("late"), { name: "LeaseLostError" });
  await sleep(40_000);
  assert.deepEqual([alice.summary, bob.summary, bob.state.editor], ["viewing: done", "viewing: busy", null]);
  assert.equal(bob.sent("acquire").length, 1);
});

scenario("a tab that is hidden before its grant arrives gives it back", async (site) => {
  const alice = site.tab("alice");
  once(alice, "acquire", (_, send) => send().finally(() => page.setHidden(true)));
  assert.deepEqual(
    [await alice.turn.edit(), await alice.turn.edit(), alice.summary],
    [false, false, "viewing: hidden"],
  );
  await sleep(500);
  page.setHidden(false);
  await sleep(200);
  assert.deepEqual([alice.summary, alice.state.editor], ["viewing: hidden", null]);
});

scenario("leaving the route renews until a chain of saves has ended, and then releases", async (site) => {
  const [alice, bob] = await pair(site, { ttl: 3_000 });
  const saves = alice.save("one", 4_000).then(() => alice.save("two", 4_000));
  alice.unsubscribe();
  await saves;
  await sleep(100);
  assert.deepEqual([await bob.turn.edit(), bob.state.loaded], [true, "two"]);
});

for (const [when, end, wait] of [
  ["the bound", ({ turn }) => turn.done(), 10_000],
  ["pagehide", () => (page.leave(), sleep(5)), 5],
]) {
  scenario(`a save in flight at ${when} leaves the lease to expire`, async (site) => {
    const [alice, bob] = await pair(site);
    const [saved, start] = [alice.save("slow", 15_000), now()];
    await end(alice);
    assert.deepEqual([alice.state.status, now() - start], ["viewing", wait]);
    page.restore();
    assert.equal(await saved, "slow");
    await sleep(30_000);
    assert.deepEqual([alice.sent("release"), await bob.turn.edit()], [[], true]);
  });
}

for (const [order, leave] of [
  ["before", () => (page.leave(), page.setHidden(true))],
  ["after", () => (page.setHidden(true), page.leave())],
]) {
  scenario(`pagehide ${order} visibilitychange releases at once, unless a listener of either saves`, async (site) => {
    const [alice] = await pair(site);
    leave();
    assert.deepEqual([alice.summary, alice.sent("release").length], ["viewing: hidden", 1]);
    for (const [event, target] of Object.entries({ pagehide: globalThis, visibilitychange: document })) {
      page.restore();
      page.setHidden(false);
      assert.equal(await alice.turn.edit(), true);
      let saved;
      target.addEventListener(event, () => void (saved = alice.save(event, 500)), { once: true });
      leave();
      assert.deepEqual([alice.summary, await saved], ["viewing: hidden", event]);
      await sleep(31_000);
    }
  });
}

scenario("a save that the browser rejects while the page is left still counts as in flight", async (site) => {
  const [alice] = await pair(site);
  const saved = alice.turn.save(() => new Promise((_, reject) => addEventListener("pagehide", reject, { once: true })));
  page.leave();
  await assert.rejects(saved);
  page.setHidden(true);
  assert.deepEqual([alice.summary, alice.sent("release")], ["viewing: hidden", []]);
});

scenario("saves start at once, with numbers by which the server rejects the older one", async (site) => {
  const [alice] = await pair(site);
  const save = (text, delay) =>
    alice.turn.save(async (proof, number) => {
      await sleep(delay);
      site.fence.admit(await site.locks.verify("alice", "doc", proof), BigInt(number));
      site.text = text;
    });

  const older = assert.rejects(save("older", 3_000), { name: "OutOfOrderError", offered: 1n, last: 2n });
  await save("newer", 10);
  await older;
  assert.equal(site.text, "newer");
});

for (const [what, next, releases] of [
  ["withholds the release when the page is left", () => sleep(9_000), 0],
  ["is forgotten after saveTimeout", () => sleep(11_000), 1],
  ["is forgotten after a later success", (alice) => alice.save("later", 10), 1],
]) {
  scenario(`a rejected save ${what}`, async (site) => {
    const [alice] = await pair(site);
    await assert.rejects(alice.turn.save(() => Promise.reject(new TypeError("network error"))));
    await next(alice);
    page.leave();
    page.setHidden(true);
    assert.deepEqual([alice.summary, alice.sent("release").length], ["viewing: hidden", releases]);
  });
}

for (const isNavigating of [true, false]) {
  scenario(`a save that is rejected after done() ${isNavigating ? "by a" : "without a"} navigation`, async (site) => {
    const [alice] = await pair(site);
    const saved = alice.turn.save(() => sleep(500).then(() => Promise.reject(new TypeError("network error"))));
    alice.turn.done();
    if (isNavigating) page.beginNavigation();
    await assert.rejects(saved);
    await sleep(200);
    assert.equal(alice.sent("release").length, isNavigating ? 0 : 1);
  });
}

for (const [when, signal] of Object.entries({
  "the browser is online again": () => page.goOnline(),
  "another request is answered": ({ store }) => new LockManager(store).request("job", () => {}),
  "another poll succeeds": ({ store }) => sleep(200).then(editorList(store, ["other"]).subscribe(() => {})),
})) {
  scenario(`the pause after failed polls ends when ${when}`, async (site) => {
    const bob = site.tab("bob");
    bob.route = failWith(502);
    await sleep(40_000);
    assert.ok(bob.state.pollError);

    bob.route = undefined;
    await signal(bob);
    await sleep(200);
    assert.equal(bob.state.pollError, undefined);
  });
}

scenario("edit() continues a turn that is ending, and waits for a release that was sent", async (site) => {
  const [alice] = await pair(site);
  alice.turn.done();
  alice.turn.edit();
  await sleep(100);
  const ending = Promise.all([alice.save("text", 2_000), alice.turn.done()]);
  assert.equal(await alice.turn.edit(), true);
  await Promise.all([ending, sleep(15_000)]);
  assert.deepEqual([alice.summary, alice.sent("acquire").length], ["editing", 1]);
  once(alice, "release", (_, send) => sleep(1_000).then(() => send()));
  alice.turn.done();
  await sleep(10);
  assert.deepEqual(await Promise.all([alice.turn.edit(), alice.turn.edit()]), [true, true]);
  assert.equal(alice.sent("acquire").length, 2);
});

scenario("an idle turn ends after a whole warning, also when hidden or woken late", async (site) => {
  const [alice] = await pair(site, { idleTimeout: 10_000, idleWarning: 3_000 });
  const last = (matches) => alice.states.findLast(matches).at;
  await sleep(8_000);
  assert.equal(alice.state.idle, true);
  alice.turn.touch();
  const touched = now();
  page.setHidden(true);
  await alice.save("no activity", 1_000);
  await sleep(10_000);
  assert.deepEqual(
    [last(({ idle }) => idle) - touched, last(({ status }) => status === "ending") - touched],
    [7_000, 10_000],
  );
  assert.deepEqual([alice.summary, alice.sent("release").length], ["viewing: idle", 1]);
  page.setHidden(false);
  await alice.turn.edit();
  page.freeze(15_000);
  await sleep(2_900);
  assert.deepEqual([alice.summary, alice.state.idle], ["editing", true]);
});

scenario(
  "a short outage costs nothing, and a long one the turn, until the user asks",
  async (site) => {
    const [alice] = await pair(site, { idleTimeout: Infinity });
    for (const [duration, summary] of [
      [12_000, "editing"],
      [30_000, "viewing: lost"],
    ]) {
      alice.route = oneOf(failWith(502), failWith(401), never);
      await sleep(duration);
      assert.ok(alice.states.every(({ reason, pollError }) => reason !== "lost" || pollError));
      assert.ok(alice.state.pollError);
      alice.route = undefined;
      await sleep(40_000);
      assert.deepEqual([alice.summary, alice.state.pollError, alice.sent("acquire").length], [summary, undefined, 1]);
    }
    assert.equal(await alice.turn.edit(), true);
  },
  4,
);

scenario("a frozen tab reads its loss before a timer runs, and notifies nobody during that read", async (site) => {
  const [alice] = await pair(site);
  page.freeze(31_000);
  assert.deepEqual([alice.summary, alice.states.at(-1).status], ["viewing: lost", "editing"]);
  await sleep(1);
  assert.equal(alice.states.at(-1).status, "viewing");
});

scenario("a load that fails, hangs or outlives its lease never leads to editing", async (site) => {
  for (const [load, reason] of [
    [() => assert.fail("no document"), "failed"],
    [failWith(409), "failed"],
    [never, "failed"],
    [async () => (await sleep(1), page.freeze(31_000)), "lost"],
  ]) {
    const tab = site.tab("alice", { load, idleTimeout: 40_000 });
    assert.equal(await tab.turn.edit(), false);
    await sleep(300);
    const { error, editor, loaded } = tab.state;
    assert.deepEqual(
      [tab.summary, Boolean(error), editor, loaded],
      [`viewing: ${reason}`, reason === "failed", null, undefined],
    );
  }
});

scenario("a load times out after a minute, and its error is kept apart from those of polls", async (site) => {
  let signal;
  const tab = site.tab("alice", { load: (_, given) => ((signal = given), never()), idleTimeout: Infinity });
  const list = editorList(tab.store, ["doc"]);
  const stop = list.subscribe(() => {});
  tab.turn.edit();
  await sleep(59_000);
  assert.equal(tab.summary, "loading");
  await sleep(2_000);
  assert.deepEqual([tab.summary, signal.aborted, tab.state.editor], ["viewing: failed", true, null]);
  for (const code of ["502", undefined]) {
    tab.route = code && failWith(502);
    await sleep(35_000);
    assert.deepEqual([tab.state.pollError?.code, list.getSnapshot().pollError?.code], [code, code]);
    assert.match(tab.state.error.message, /load\(\) timed out/);
  }
  stop();
});

scenario("a take-over whose reply is lost is repeated, and counts from its first send", async (site) => {
  const [, bob] = await pair(site);
  once(bob, "takeOver", (_, send) => send().then(never));
  assert.equal(await bob.turn.takeOver(new Event("click")), true);
  const [first, second] = bob.sent("takeOver");
  assert.deepEqual({ ...second, id: first.id, at: first.at }, first);
  bob.route = never;
  await sleep(first.at + 30_000 - now());
  assert.equal(bob.summary, "viewing: lost");
});

scenario("the old editor is told by its next poll, renewal or save", async (site) => {
  for (const [options, next] of [
    [{ pollInterval: 1_000 }, () => sleep(1_100)],
    [{ pollInterval: 60_000 }, () => sleep(10_000)],
    [{ pollInterval: 60_000 }, (alice) => assert.rejects(alice.save("stale"))],
  ]) {
    const [alice, bob] = await pair(site, options);
    assert.equal(await bob.turn.takeOver(), true);
    await next(alice);
    await sleep(200);
    assert.deepEqual([alice.summary, alice.state.editor.value, await bob.save("new")], ["viewing: lost", "bob", "new"]);
    await bob.turn.done();
  }
});

scenario("a take-over that is refused, or names an earlier grant, changes nothing", async (site) => {
  const [alice, bob] = await pair(site);
  const [seen, guest] = [bob.state.editor, site.tab("guest")];
  assert.deepEqual([await guest.turn.takeOver(seen), guest.state.error.cause.code], [false, "take_over_denied"]);
  await alice.turn.done();
  await alice.turn.edit();
  await sleep(6_000);
  assert.deepEqual(
    [await bob.turn.takeOver(seen), bob.summary, await alice.save("mine")],
    [false, "viewing: busy", "mine"],
  );
});

scenario("a poll from before the grant is not taken for a loss", async (site) => {
  const alice = site.tab("alice");
  once(alice, "list", (_, send) => send().finally(() => sleep(1_000)));
  await sleep(100);
  await alice.turn.edit();
  await sleep(2_000);
  assert.equal(alice.summary, "editing");
});

for (const status of [429, 502]) {
  scenario(`polls keep their interval, pause while hidden, and slow down after ${status}`, async (site) => {
    const bob = site.tab("bob", { pollInterval: 2_000 });
    const intervals = () => pauses(bob.requests.splice(0)).map((pause) => Math.floor(pause / 2_000));
    await sleep(7_500);
    assert.deepEqual([intervals(), bob.states.length], [[1, 1, 1], 2]);
    page.setHidden(true);
    await sleep(60_000);
    bob.route = failWith(status);
    page.setHidden(false);
    await sleep(35_000);
    assert.deepEqual(intervals(), [2, 4, 8]);
    once(bob, "list", failWith(429, { "Retry-After": "50" }));
    while (bob.requests.length < 2) {
      const wasRefused = !bob.route;
      await sleep(1_000);
      if (wasRefused) page.setHidden(false);
    }
    await sleep(2_500);
    assert.deepEqual([intervals().slice(0, 1), bob.state.pollError], [[25], undefined]);
  });
}

scenario("the old editor is told by a poll that finds the lock free again", async (site) => {
  const [alice, bob] = await pair(site);
  await bob.turn.takeOver().then(bob.turn.done);
  await sleep(5_500);
  assert.deepEqual([alice.summary, alice.sent("renew")], ["viewing: lost", []]);
});

scenario("an expired login is reported, and a new one ends that", async (site) => {
  const [, bob] = await pair(site);
  site.loggedOut.add("bob");
  await sleep(6_000);
  assert.deepEqual([bob.state.editor, bob.state.pollError.kind], [undefined, "permission"]);
  site.loggedOut.clear();
  await sleep(12_000);
  assert.deepEqual([bob.state.editor.value, bob.state.pollError], ["alice", undefined]);
});

scenario("a tab edits through old instances, and takes over through a mix", async (site) => {
  const [alice, bob] = [site.tab("alice"), site.tab("bob")];
  alice.route = bob.route = site.oldInstance;
  assert.equal(await alice.turn.edit(), true);
  await sleep(35_000);
  assert.deepEqual([await alice.save("old"), alice.sent("publish").length], ["old", 1]);
  assert.deepEqual(
    [bob.state.editor.value, bob.state.editor.canTakeOver, await bob.turn.takeOver()],
    ["alice", false, false],
  );
  await alice.turn.done();
  alice.route = undefined;
  await alice.turn.edit();
  bob.route = (request, send) => bob.requests.length % 3 && site.oldInstance(request, send);
  await sleep(6_000);
  assert.deepEqual([await bob.turn.takeOver(), bob.state.loaded], [true, "old"]);
  // An old instance does not see a holder that has not published yet.
  bob.route = (request, send) =>
    request.kind === "observe"
      ? Response.json({ tenure: 1, id: request.id, kind: "nobody" })
      : site.oldInstance(request, send);
  await sleep(6_000);
  assert.equal(bob.summary, "editing");
});

scenario("a list is split by count and size, and changes only with its editors", async (site) => {
  const [alice, bob] = await pair(site);
  bob.unsubscribe();
  const job = await new LockManager(site.store).acquire("job");
  const rows = Array.from({ length: 136 }, (_, at) => `${at}${'"é'.repeat(at < 96 ? 0 : 250)}`);
  const states = [];
  const stop = editorList(bob.store, ["job", "secret", "__proto__", "doc", "doc", ...rows]).subscribe((state) =>
    states.push(state),
  );
  await sleep(8_000);
  assert.deepEqual(
    bob.requests.slice(1).map(({ names }) => names.length),
    [100, 31, 9, 100, 31, 9],
  );
  const { editors } = states[1];
  assert.deepEqual([editors.doc.value, editors.job.value, editors.job.canTakeOver], ["alice", undefined, false]);
  assert.deepEqual(
    [editors.secret, editors.__proto__, editors[rows.at(-1)], states.length],
    [undefined, null, null, 2],
  );
  await alice.turn.done();
  await sleep(6_000);
  assert.ok(states[2].editors.doc === null && states[2].editors.job === editors.job);
  bob.route = site.oldInstance;
  await sleep(30_000);
  assert.deepEqual([bob.sent("observe").length, states.at(-1).pollError], [140, undefined]);
  stop();
  await job.release();
});

scenario(
  "subscribers may throw, resubscribe at once, and end the turn",
  async (site, t) => {
    const logged = t.mock.method(console, "error", () => {});
    const [alice] = await pair(site);
    const { subscribe, done, edit } = alice.turn;
    alice.unsubscribe();
    const seen = [];
    const stops = [
      () => assert.fail("a bug"),
      ({ status }) => status === "loading" && done(),
      ({ status }) => seen.push(status),
    ].map((listener) => subscribe(listener));
    await sleep(100);
    assert.deepEqual([seen, logged.mock.callCount()], [["editing"], 1]);
    await done();
    assert.deepEqual([await edit(), seen.at(-1), seen.includes("loading")], [false, "viewing", false]);
    for (const stop of stops) stop();
  },
  1,
);

scenario("closing the store stops everything", async (site) => {
  const [alice] = await pair(site);
  await alice.store.close();
  alice.requests.length = 0;
  assert.deepEqual([alice.summary, await alice.turn.edit()], ["viewing: failed", false]);
  await sleep(40_000);
  assert.deepEqual(alice.requests, []);
});

scenario(
  "mistakes in the arguments are reported",
  async (site, t) => {
    const { store, turn } = site.tab("alice", { ttl: 1 });
    assert.deepEqual([await turn.edit(), turn.getSnapshot().error.name], [false, "RangeError"]);
    assert.throws(() => editingTurn(store, "doc"), /needs load/);
    assert.throws(() => editorList(site.store, []), /a store from http/);
    assert.throws(() => editorList(store, "doc"), /an array/);
    for (const wrong of [{ pollInterval: 0 }, { saveTimeout: Infinity }, { idleTimeout: 5, idleWarning: 5 }]) {
      assert.throws(() => editingTurn(store, "doc", { load: never, ...wrong }), RangeError);
    }
    const warned = t.mock.method(console, "warn", () => {});
    editingTurn(store, "doc", { load: never, [`timeout${now()}`]: 1 });
    assert.match(warned.mock.calls[0].arguments[0], /`timeout\d+` is unknown.*idleTimeout/);
  },
  1,
);
