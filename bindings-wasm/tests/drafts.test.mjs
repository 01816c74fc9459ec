// Simulates drafts after `installFakeTime`.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { mock, test } from "node:test";
import { crc32 } from "node:zlib";

import { DraftSite, KEY, never } from "./simulation/draft-site.mjs";
import { failWith, loseReply, page } from "./simulation/editing-site.mjs";
import { between, chance, forSeeds, now, oneOf, sleep } from "./simulation/time.mjs";

const { editingDraft, http } = await import("tenure/http");

const warned = mock.method(console, "warn", () => {});
const warnings = () => warned.mock.calls.map((call) => call.arguments[0]).join("\n");

const LONG = "x".repeat(70_000);

function scenario(title, run, seeds = 1) {
  // The package remembers the random IDs of continued drafts, so scenarios must not share their seeds.
  test(title, () => forSeeds(seeds, () => DraftSite.run(run), crc32(title)));
}

/** Returns a `route` that applies `fault` to saves. */
const toSaves = (fault) => (request, send) => request.number && fault(request, send);
const delayed = (ms) => (_, send) => sleep(ms).then(send);
const lostReplyForever = (_, send) => send().then(never);
const sentValues = (site) => site.saves.map(({ value }) => value);
const wordsOf = (text) => text.split(" ");

const FAULTS = [
  never,
  loseReply,
  lostReplyForever,
  failWith(502),
  (_, send) => sleep(between(0, 15_000)).then(send),
  (_, send) => send().finally(() => sleep(between(0, 15_000))),
  // The browser gives up, and the request arrives after later ones.
  (_, send) => {
    sleep(between(0, 15_000)).then(send);
    return Promise.reject(new TypeError("network error"));
  },
];

/** Resolves a conflict as a careful user does, with the words of both texts. */
function merge({ draft, state }) {
  if (!state.conflict) return;
  const words = new Set([...wordsOf(state.conflict.value), ...wordsOf(state.value)]);
  draft.resolve([...words].join(" "));
}

// Users only add words. So a write that drops a word has overwritten something unseen, and a word that is nowhere is lost.
scenario(
  "random typing, faults, reloads and take-overs lose no text, and overwrite nothing unseen",
  async (site) => {
    const typed = [];
    const canStorageFail = chance(0.3);
    if (chance(0.3)) site.text = LONG.slice(0, 31_000);
    const lacking = (text, words) => words.filter((word) => !wordsOf(text).includes(word));

    site.onWrite = (value) => {
      const dropped = lacking(value, wordsOf(site.text));
      if (dropped.length > 0) site.site.faults.push(`a save has overwritten ${dropped}`);
    };

    function newWord() {
      typed.push(`w${typed.length}`);
      return typed.at(-1);
    }

    function check() {
      const states = Array.from(site.tabs, ({ state }) => state).filter(({ value }) => value !== undefined);
      const mirrored = JSON.parse(site.storage.items.get(KEY) ?? "{}").drafts ?? [];
      const everywhere = [site.text, ...[...states, ...mirrored].map(({ value }) => value)].join(" ");
      assert.deepEqual(lacking(everywhere, typed), [], "text was lost");

      for (const { value, unsaved } of states) {
        if (!unsaved) assert.deepEqual(lacking(site.text, wordsOf(value)), [], "unsaved text is shown as saved");
      }
    }

    for (let step = 0; step < 100; step++) {
      if (site.tabs.size === 0 || (site.tabs.size === 1 && chance(0.05))) await site.open();
      const tab = oneOf(...site.tabs);
      const rate = oneOf(0, 0.5, 1);
      const type = () => tab.state.status === "editing" && tab.type(newWord());
      const often = [type, type, type, tab.draft.takeOver, () => merge(tab)];
      const rarely = [
        tab.draft.done,
        () =>
          (site.route = (request, send) => chance(request.number ? rate : rate / 4) && oneOf(...FAULTS)(request, send)),
        () => page.setHidden(chance(0.3)),
        () => chance(0.3) && page.freeze(between(1_000, 40_000)),
        () => canStorageFail && (site.storage.fault = oneOf(undefined, undefined, "full", "blocked")),
        () => !canStorageFail && chance(0.5) && tab.crash(),
      ];
      const slowly = [
        () => site.asksBeforeLeaving() || site.leave(),
        () => site.bobEdits((text) => `${text} ${newWord()}`),
      ];

      if (chance(0.1)) await oneOf(...slowly)();
      else oneOf(...(chance(0.7) ? often : rarely))();
      check();
      await sleep(oneOf(1, 300, 300, 1_100, 4_000));
      check();
    }

    site.route = site.storage.fault = undefined;
    page.setHidden(false);
    await sleep(100_000);
    if (site.tabs.size === 0) await site.open();
    for (const tab of site.tabs) await tab.draft.done();
    for (const tab of site.tabs) {
      for (let turns = 0; tab.state.unsaved || site.storage.items.size > 0; turns++) {
        assert.ok(turns < 20, "drafts remain");
        await tab.draft.edit();
        merge(tab);
        await tab.draft.done();
      }
    }
    assert.deepEqual(lacking(site.text, typed), []);
  },
  25,
);

scenario("it saves after a pause, and keeps only the newest value behind a slow save", async (site) => {
  const alice = await site.editing();
  site.route = toSaves(delayed(5_000));
  alice.type("a");
  await sleep(900);
  alice.type("b");
  const typedAt = now();
  for (const word of ["c", "d"]) {
    await sleep(1_500);
    alice.type(word);
  }
  await sleep(12_000);

  assert.deepEqual(sentValues(site), ["start a b", "start a b c d"]);
  assert.equal(site.saves[0].at - typedAt, 1_000);
  assert.deepEqual([alice.summary, site.text, site.storage.items.size], ["start a b c d", "start a b c d", 0]);
});

scenario("hiding saves at once and keeps the turn, so a freeze loses nothing", async (site) => {
  const alice = await site.editing();
  alice.type("a");
  page.setHidden(true);
  assert.deepEqual([site.saves[0].keepalive, site.saves[0].last], [true, false]);

  await sleep(60_000);
  assert.equal(alice.state.status, "editing");
  page.freeze(33_000);
  assert.deepEqual([alice.state.reason, alice.summary, site.text], ["lost", "start a", "start a"]);
});

for (const [how, end] of Object.entries({
  "done()": (tab) => tab.draft.done(),
  "the last unsubscribe": (tab) => tab.unsubscribe(),
})) {
  scenario(`${how} saves the newest value after a slow save, and then releases`, async (site) => {
    const alice = await site.editing();
    site.route = toSaves(delayed(3_000));
    alice.type("a");
    await sleep(1_500);
    alice.type("b");
    end(alice);
    await sleep(6_500);

    assert.deepEqual([site.text, alice.summary], ["start a b", "start a b"]);
    await site.editing();
  });
}

scenario("a save that hangs at the end is overtaken by a last one, which releases", async (site) => {
  const alice = await site.editing();
  site.route = (request, send) => request.number === 1 && sleep(20_000).then(send);
  alice.type("a");
  await sleep(1_500);
  alice.type("b");
  await alice.draft.done();
  await sleep(200);

  await site.editing();
  await sleep(20_000);
  assert.deepEqual([site.text, alice.summary], ["start a b", "start a b"]);
});

scenario("a failed save is reported, and retried less and less often", async (site) => {
  const alice = await site.editing();
  site.route = toSaves(failWith(500));
  alice.type("a");
  await sleep(95_000);
  const pauses = site.saves.slice(1).map(({ at }, index) => Math.floor((at - site.saves[index].at) / 1_000));
  assert.deepEqual(pauses, [2, 4, 8, 16, 30, 30]);
  assert.equal(alice.state.saveError.message, "save() got HTTP status 500");

  site.route = toSaves(never);
  await sleep(88_000);
  assert.match(alice.state.saveError.message, /timed out/);

  site.route = undefined;
  await sleep(31_000);
  assert.deepEqual([site.text, alice.state.unsaved, alice.state.saveError], ["start a", false, undefined]);
});

scenario("an undo is saved if the save before it may have arrived", async (site) => {
  const alice = await site.editing();
  site.route = (request, send) => request.number === 1 && loseReply(request, send);
  alice.type("a");
  await sleep(1_500);
  alice.draft.change("start");
  assert.deepEqual([site.text, alice.summary], ["start a", "start (unsaved)"]);

  await alice.draft.done();
  assert.deepEqual([site.text, alice.summary], ["start", "start"]);
});

scenario("a reload sends a short text as the last save, and does not lock its user out", async (site) => {
  (await site.editing()).type("a");
  await site.leave();
  const alice = await site.editing();

  const [{ last, keepalive, redirect }, ...others] = site.saves;
  assert.deepEqual([last, keepalive, redirect, others], [true, true, "error", []]);
  assert.deepEqual([site.text, alice.summary, site.storage.items.size], ["start a", "start a", 0]);
});

scenario("a reload restores a long text, and does not lock its user out even during a save", async (site) => {
  const before = await site.editing();
  site.route = toSaves(never);
  before.type(LONG);
  await sleep(1_500);
  before.type("a");
  assert.equal(site.asksBeforeLeaving(), false);
  assert.ok(!site.storage.items.get(KEY).includes(site.saves[0].proof.split(".")[1]));
  await site.leave();

  site.route = undefined;
  await site.editing();
  await sleep(1_500);
  assert.ok(site.text === `start ${LONG} a`);
});

scenario("a save whose reply was lost is no conflict after a crash", async (site) => {
  const before = await site.editing();
  site.route = toSaves(lostReplyForever);
  before.type("a");
  await sleep(1_500);
  before.type("b");
  before.crash();

  site.route = undefined;
  const alice = await site.open();
  assert.equal(alice.summary, "start a b (unsaved)");
  await alice.draft.takeOver();
  await alice.draft.done();
  assert.equal(site.text, "start a b");
});

for (const [choice, choose, result] of [
  ["keeps her own", ({ value }) => value, "start a"],
  ["discards her own", ({ conflict }) => conflict.value, ""],
]) {
  scenario(`a conflict stops all saves, also after a reload, until the user ${choice}`, async (site) => {
    (await site.editing()).type("a");
    await site.bobEdits(() => "");
    await sleep(6_000);
    await site.leave();

    const alice = await site.editing();
    await sleep(5_000);
    await alice.draft.done();
    assert.deepEqual([alice.summary, site.text], ["start a (conflicts with )", ""]);

    alice.draft.resolve(choose(alice.state));
    await alice.draft.edit();
    await alice.draft.done();
    assert.deepEqual([alice.summary, site.text, site.storage.items.size], [result, result, 0]);
  });
}

/** Returns Alice's tab, whose draft conflicts with the text of Bob, who has taken over and is still editing. */
async function conflictWithEditor(site) {
  const alice = await site.editing();
  alice.type("a");
  await site.bobEdits(() => "Bob's", { last: false });
  await sleep(6_000);
  assert.deepEqual([alice.summary, alice.state.editor.value], ["start a (conflicts with Bob's)", "bob"]);
  return alice;
}

for (const [where, nextTab] of Object.entries({
  "in that tab": (_site, tab) => tab,
  "after a reload": (site) => site.leave().then(() => site.open()),
})) {
  scenario(`a choice whose turn is refused leaves the conflict, and no later turn saves ${where}`, async (site) => {
    const before = await conflictWithEditor(site);
    before.draft.resolve("merged");
    assert.equal(await before.draft.edit(), false);
    assert.equal(before.summary, "merged (conflicts with Bob's)");

    const alice = await nextTab(site, before);
    await sleep(31_000);
    assert.equal(await alice.draft.edit(), true);
    await alice.draft.done();
    assert.deepEqual([alice.summary, site.text], ["merged (conflicts with Bob's)", "Bob's"]);
  });
}

scenario("a choice in a hidden tab, which takes no turn, leaves the conflict", async (site) => {
  const alice = await conflictWithEditor(site);
  page.setHidden(true);
  alice.draft.resolve(alice.state.value);
  assert.equal(await alice.draft.takeOver(), false);

  page.setHidden(false);
  assert.equal(await alice.draft.takeOver(), true);
  await alice.draft.done();
  assert.deepEqual([alice.summary, site.text], ["start a (conflicts with Bob's)", "Bob's"]);
});

scenario("a choice whose turn fails to load leaves the conflict", async (site) => {
  const alice = await conflictWithEditor(site);
  site.route = failWith(500);
  alice.draft.resolve(alice.state.value);
  assert.equal(await alice.draft.takeOver(), false);

  site.route = undefined;
  assert.equal(await alice.draft.edit(), true);
  await alice.draft.done();
  assert.deepEqual([alice.summary, site.text], ["start a (conflicts with Bob's)", "Bob's"]);
});

for (const [when, bobsText, summary, stored] of [
  ["replaces the version that was shown", "Bob's", "start a", "start a"],
  ["does not replace a newer version", "Bob's newer", "start a (conflicts with Bob's newer)", "Bob's newer"],
]) {
  scenario(`a choice that is followed by a take-over ${when}`, async (site) => {
    const alice = await conflictWithEditor(site);
    site.text = bobsText;
    alice.draft.resolve(alice.state.value);
    assert.equal(alice.summary, "start a (conflicts with Bob's)");

    assert.equal(await alice.draft.takeOver(), true);
    await alice.draft.done();
    assert.deepEqual([alice.summary, site.text], [summary, stored]);
  });
}

scenario("a choice can bring back the text from before both users' changes", async (site) => {
  const alice = await conflictWithEditor(site);
  alice.draft.resolve("start");
  assert.equal(await alice.draft.edit(), false);
  await sleep(6_000);
  assert.equal(alice.summary, "start (conflicts with Bob's)");

  alice.draft.resolve("start");
  await alice.draft.takeOver();
  await alice.draft.done();
  assert.deepEqual([alice.summary, site.text], ["start", "start"]);
});

scenario("a choice ends the conflict at once during a turn, but not after its lease has expired", async (site) => {
  const alice = await conflictWithEditor(site);
  await alice.draft.takeOver();
  const { draft, state } = alice;
  page.freeze(33_000);
  draft.resolve(state.value);
  assert.equal(alice.summary, "start a (conflicts with Bob's)");

  await site.bobEdits(() => "Bob's newer");
  assert.equal(await draft.edit(), true);
  draft.resolve(state.value);
  assert.equal(alice.summary, "start a (unsaved)");
});

scenario("a draft is discarded without a turn", async (site) => {
  const alice = await conflictWithEditor(site);
  alice.draft.resolve(alice.state.conflict.value);
  assert.deepEqual([alice.summary, site.storage.items.size], ["Bob's", 0]);
});

scenario("a choice in a conflict clears the error of a save before it", async (site) => {
  const alice = await site.editing();
  site.route = toSaves(failWith(500));
  alice.type("a");
  await alice.draft.done();
  await site.bobEdits(() => "");
  await sleep(6_000);
  assert.ok(alice.state.conflict && alice.state.saveError);

  alice.draft.resolve(alice.state.value);
  assert.deepEqual([alice.state.unsaved, alice.state.saveError], [true, undefined]);
});

scenario("a subscriber that arrives during a turn does not restore an older draft over the document", async (site) => {
  const before = await site.editing();
  before.type("old");
  before.crash();
  const record = site.storage.items.get(KEY);
  site.storage.items.clear();
  await site.bobEdits(() => "Bob's");

  const alice = await site.open();
  alice.unsubscribe();
  await sleep(100);
  await alice.draft.edit();
  site.storage.items.set(KEY, record);
  alice.unsubscribe = alice.draft.subscribe(() => {});
  alice.type("new");
  await alice.draft.done();
  assert.equal(site.text, "Bob's new");
});

for (const [choice, resolve, summary] of [
  ["discarding", (draft, shown) => draft.resolve(shown.value), "first second"],
  ["keeping", (draft, shown) => draft.resolve("start a", shown), "start a (conflicts with first second)"],
]) {
  scenario(`${choice} a draft does not overwrite what was saved while the user was choosing`, async (site) => {
    const alice = await site.editing();
    alice.type("a");
    await site.bobEdits(() => "first");
    await sleep(6_000);
    const shown = alice.state.conflict;
    assert.deepEqual(shown, { value: "first" });
    await site.bobEdits(() => "first second");
    await sleep(6_000);

    resolve(alice.draft, shown);
    await alice.draft.edit();
    await alice.draft.done();
    assert.deepEqual([alice.summary, site.text], [summary, "first second"]);
  });
}

scenario("a save that does not report its outcome keeps the draft", async (site) => {
  for (const result of [undefined, false]) {
    const alice = await site.editing({ save: async () => result });
    alice.draft.change("mine");
    await alice.draft.done();
    assert.deepEqual([alice.summary, site.storage.items.size], ["mine (unsaved)", 1]);
    assert.match(alice.state.saveError.message, /must resolve to/);
  }
});

scenario("the save at an unmount is retried if storage does not have the text", async (site) => {
  const alice = await site.editing({ storageKey: undefined });
  site.route = (request, send) => request.number === 1 && failWith(502)(request, send);
  alice.type("a");
  alice.unsubscribe();
  await sleep(3_000);

  assert.equal(site.text, "start a");
  await site.editing();
});

scenario("typing without a pause is saved too", async (site) => {
  const alice = await site.editing();
  for (let words = 0; words < 30; words++) {
    alice.type("a");
    await sleep(750);
  }
  assert.equal(site.saves.length, 2);
});

scenario("a viewer sees current text, and never goes back to the result of a slow load", async (site) => {
  const alice = await site.open();
  await site.bobEdits(() => "Bob's");
  await sleep(5_500);
  assert.equal(alice.summary, "Bob's");

  site.route = ({ proof }, send) => !proof && send().finally(() => sleep(20_000));
  await sleep(6_000);
  await alice.draft.edit();
  alice.type("a");
  await alice.draft.done();
  const seen = new Set();
  const stop = alice.draft.subscribe(({ value }) => seen.add(value));
  await sleep(30_000);
  stop();
  assert.deepEqual([...seen], ["Bob's a"]);

  site.route = failWith(500);
  await sleep(30_000);
  assert.deepEqual([alice.summary, alice.state.pollError.message], ["Bob's a", "load() got HTTP status 500"]);
});

scenario("a second tab does not keep a copy of a draft that the first has continued", async (site) => {
  const first = await site.editing();
  first.type("a");
  const second = await site.open();
  assert.equal(second.summary, "start a (unsaved)");

  first.type("b");
  await sleep(7_000);
  assert.deepEqual([second.summary, site.storage.items.size], ["start a b", 0]);
});

for (const [when, route, wait] of [
  ["before its save", undefined, 0],
  ["while its saves fail", toSaves(failWith(502)), 1_500],
  ["after the reply to its save was lost", toSaves(loseReply), 1_500],
]) {
  scenario(`a tab gives up a draft that another takes over ${when}`, async (site) => {
    const first = await site.editing();
    const second = await site.open();
    await sleep(6_000);
    const conflicts = [];
    const stop = first.draft.subscribe(({ conflict }) => conflict && conflicts.push(conflict));
    site.route = route;
    first.type("a");
    await sleep(wait);

    await second.draft.takeOver();
    site.route = undefined;
    second.type("b");
    await second.draft.done();
    assert.equal(site.asksBeforeLeaving(), false);
    await sleep(7_000);
    stop();
    assert.deepEqual([first.summary, conflicts, site.storage.items.size], ["start a b", [], 0]);
  });
}

/** Returns two tabs. The first has typed, and does not know yet that the second has taken over its draft. */
async function takenOver(site, prepare = () => {}) {
  const first = await site.editing();
  const second = await site.open();
  await sleep(6_000);
  first.type("a");
  prepare(first);
  await second.draft.takeOver();
  assert.equal(second.summary, "start a (unsaved)");
  return [first, second];
}

scenario("a tab keeps what was typed there after another took over its draft", async (site) => {
  const [first, second] = await takenOver(site);
  first.type("c");
  second.type("b");
  await sleep(7_000);
  assert.equal(first.summary, "start a c (conflicts with start a b)");
});

scenario("a tab keeps text that storage lacked when another took over its draft", async (site) => {
  const [first, second] = await takenOver(site, (tab) => {
    site.storage.fault = "full";
    tab.type("c");
    site.storage.fault = undefined;
  });
  second.type("b");
  await sleep(7_000);
  assert.equal(first.summary, "start a c (conflicts with start a b)");
});

scenario("a tab keeps its draft when storage is cleared, also if another tab has shown it", async (site) => {
  const first = await conflictWithEditor(site);
  const second = await site.open();
  assert.equal(second.summary, first.summary);

  site.storage.items.clear();
  await site.bobEdits(() => "Bob's newer");
  await second.draft.edit();
  await sleep(7_000);
  assert.equal(first.summary, "start a (conflicts with Bob's newer)");
});

scenario("a draft that is discarded in one tab is gone from the other", async (site) => {
  const first = await conflictWithEditor(site);
  const second = await site.open();
  second.draft.resolve("Bob's");
  await sleep(7_000);
  assert.deepEqual([first.summary, site.storage.items.size], ["Bob's", 0]);
});

for (const fault of ["full", "blocked"]) {
  scenario(`with ${fault} storage it still saves, and asks before unsaved text is left`, async (site) => {
    site.storage.fault = fault;
    const alice = await site.editing();
    alice.type("a");
    assert.equal(site.asksBeforeLeaving(), true);

    await sleep(200);
    assert.deepEqual([site.text, site.asksBeforeLeaving()], ["start a", false]);
    assert.match(warnings(), /localStorage cannot keep the draft/);
  });
}

scenario("a restored draft stays if storage becomes blocked", async (site) => {
  const before = await site.editing();
  before.type("a");
  before.crash();
  const alice = await site.open();

  site.storage.fault = "blocked";
  await sleep(6_000);
  assert.equal(alice.summary, "start a (unsaved)");
});

scenario("two tabs with different unsaved texts both survive", async (site) => {
  const first = await site.editing();
  const second = await site.open();
  await site.bobEdits(() => "Bob's");
  first.type("first");
  second.type("second");
  await site.leave();

  const alice = await site.editing();
  const restored = [alice.summary];
  alice.draft.resolve("Bob's");
  await alice.draft.done();
  await alice.draft.edit();
  restored.push(alice.summary);
  assert.deepEqual(restored.toSorted(), ["start first (conflicts with Bob's)", "start second (conflicts with Bob's)"]);
});

scenario("unreadable data in storage is set aside", async (site) => {
  const entries = [null, { id: "1", seen: [] }, { id: "1", value: "a", seen: "b" }];
  const broken = entries.map((entry) => JSON.stringify({ tenure: 1, drafts: [entry] }));
  for (const text of ["", '{"tenure":1,"dra', "null", '{"tenure":2,"drafts":[]}', ...broken]) {
    site.storage.items.set(KEY, text);
    const alice = await site.open();
    assert.deepEqual([alice.summary, [...site.storage.items]], ["start", [[`${KEY}:unreadable`, text]]]);
  }
  assert.match(warnings(), /not a draft of this version/);
});

scenario("draft record 1, as the reference prints it, is restored without a conflict", async (site) => {
  const record =
    '{"tenure":1,"drafts":[{"id":"5f0c2b7e9a1d4c3688e0b4a7d2f19c60","value":"Dear team, hello","seen":["c.1lykbwt.1sniwe1"]}]}';
  assert.ok(readFileSync(new URL("../../docs/reference/lock-endpoint.md", import.meta.url), "utf8").includes(record));

  site.text = "Dear team,";
  site.storage.items.set(KEY, record);
  assert.equal((await site.open()).summary, "Dear team, hello (unsaved)");
});

scenario("objects are equal in any order of their keys", async (site) => {
  site.text = { title: "a", tags: ["b"] };
  const alice = await site.editing();
  alice.draft.change({ tags: ["b"], title: "a" });
  assert.equal(alice.state.unsaved, false);
  alice.draft.change({ tags: [], title: "a" });
  assert.equal(alice.state.unsaved, true);
});

scenario("mistakes are reported, and lose nothing", async (site) => {
  const store = http("http://127.0.0.1/locks");
  assert.throws(() => editingDraft(store, "doc", { load: never }), /needs load.* and save/);
  assert.throws(() => editingDraft(store, "doc", { load: never, save: never, storageKey: 7 }), /storageKey/);

  const forgetful = await site.open({ load() {} });
  assert.equal(await forgetful.draft.edit(), false);
  assert.match(forgetful.state.error.message, /must return the document/);

  const alice = await site.editing({ save() {} });
  alice.type("a");
  for (const value of [undefined, new Event("input"), { tags: new Set() }]) {
    assert.throws(() => alice.draft.change(value), /JSON data/);
  }
  await alice.draft.done();
  assert.equal(alice.summary, "start a (unsaved)");
  assert.match(alice.state.saveError.message, /must resolve to/);
});
