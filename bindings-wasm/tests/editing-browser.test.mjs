// Editing in Chromium: the example, and frameworks.
// `TENURE_SCREENSHOTS` names a folder for pictures.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { env, execPath } from "node:process";
import { buffer, json } from "node:stream/consumers";
import { test } from "node:test";

import { memory } from "tenure/memory";
import { lockEndpoint, serveLocks } from "tenure/server";

import { deferred, until } from "./behaviour/helpers.mjs";
import { examples } from "./downloads.mjs";
import { listen, open, site } from "./tabs.mjs";

const VIEW = { method: "POST", headers: { "X-User": "Bob" }, body: "{}" };

const limit = { timeout: 400_000 };
const evaluate = (tab, code) => tab.call(`(() => ${code})`);
const becomes = (tab, code) => until(() => evaluate(tab, code).catch(() => false), 90);
const text = (tab) => evaluate(tab, 'document.querySelector("textarea").value');

function click(tab, label) {
  const isUsable = "!one.disabled && one.checkVisibility()";
  const isIt = `(one) => one.textContent === "${label}" && ${isUsable} && (one.click(), true)`;
  return becomes(tab, `[...document.querySelectorAll("button, a")].some(${isIt})`);
}

async function type(tab, text) {
  await becomes(tab, '!document.querySelector("textarea").readOnly');
  await evaluate(tab, '{ const area = document.querySelector("textarea"); area.focus(); area.selectionStart = 1e6; }');
  await tab.send("Input.insertText", { text });
}

const warnsOnLeaving = (tab) => evaluate(tab, '!dispatchEvent(new Event("beforeunload", { cancelable: true }))');

async function reload(tab) {
  await evaluate(tab, "(globalThis.isOld = true)");
  await tab.send("Page.reload");
  await becomes(tab, "!globalThis.isOld");
}

async function screenshot(tab, name) {
  if (!env.TENURE_SCREENSHOTS) return;
  const clip = { x: 0, y: 0, width: 624, height: await evaluate(tab, "document.body.offsetHeight + 48"), scale: 1 };
  const { data } = await tab.send("Page.captureScreenshot", { clip, captureBeyondViewport: true });
  await writeFile(join(env.TENURE_SCREENSHOTS, `${name}.png`), data, "base64");
}

/** Starts the example behind a proxy. `route(request, send)` returns the response, or nothing for a 502. */
async function example(t, route) {
  const server = join(import.meta.dirname, "../examples/editing/server.mjs");
  const child = spawn(execPath, [server], { env: { PORT: "0" }, stdio: ["ignore", "pipe", "inherit"] });
  t.after(() => child.kill());
  const { origin } = new URL(`${await once(child.stdout, "data")}`.match(/http\S+/)[0]);
  const stored = async () => (await fetch(`${origin}/docs/1`, VIEW)).json();
  const url = await listen(t, async (req, res) => {
    const init = { method: req.method, headers: req.headers };
    try {
      if (req.method === "POST") init.body = await buffer(req);
      const answer = await route(req, () => fetch(origin + req.url, init));
      const body = await answer.text();
      res.writeHead(answer.status, { "Content-Type": answer.headers.get("Content-Type") }).end(body);
    } catch {
      res.writeHead(502).end();
    }
  });
  return [url, stored];
}

const isAlert = (tab) => evaluate(tab, 'document.querySelector("#status").classList.contains("alert")');

async function takeOver(tab) {
  await click(tab, "Take over");
  await click(tab, "Yes, take over");
}

test("two users of the example lose no text in a reload, an outage and a take-over", limit, async (t) => {
  let isDown = () => false;
  const [url, stored] = await example(t, (request, send) => !isDown(request) && send());
  const alice = await open(t, `${url}/?user=Alice`);
  await click(alice, "Edit");
  await type(alice, " the office");
  const bob = await open(t, `${url}/?user=Bob`);
  await bob.shows("Newsletter\tAlice is editing\nRelease notes\tNobody is editing");
  await until(async () => (await text(bob)) === "Dear team, the office");
  await screenshot(bob, "viewing");

  await type(alice, " is closed");
  await reload(alice);
  await click(alice, "Edit");
  await alice.shows("It is your turn");
  isDown = () => true;
  await type(alice, " on Friday.");
  await alice.shows("Unsaved draft. The server is not available.");
  await screenshot(alice, "outage");
  isDown = () => false;
  const first = "Dear team, the office is closed on Friday.";
  await until(async () => (await stored()) === first);

  isDown = ({ url, headers }) => url === "/docs/1" && headers["x-user"] === "Alice";
  await type(alice, " Enjoy the weekend!");
  await reload(bob);
  await click(bob, "Take over");
  await bob.shows("Taking over ends that turn");
  await screenshot(bob, "question");
  await click(bob, "Cancel");
  assert.deepEqual(
    [await isAlert(alice), await evaluate(bob, 'document.querySelector("dialog").open')],
    [false, false],
  );
  await takeOver(bob);
  await type(bob, " We reopen on Monday.");
  isDown = () => false;
  await alice.shows("You have lost your turn. Bob is editing.");
  await alice.shows(`${first} We reopen on Monday.`);
  assert.equal(await isAlert(alice), true);
  await screenshot(alice, "editing");

  await click(bob, "Done");
  await click(alice, "Edit");
  await type(alice, " We reopen on Monday.");
  await screenshot(alice, "conflict");
  assert.equal(await stored(), `${first} We reopen on Monday.`);

  await click(alice, "Done");
  await alice.shows("Nobody is editing.");
  await click(alice, "Replace it with my draft");
  await alice.shows("Saved");
  assert.equal(await stored(), `${first} Enjoy the weekend! We reopen on Monday.`);
});

test("the example", limit, async (t) => {
  let isDown = false;
  const [url, stored] = await example(t, ({ url }, send) => !(isDown && url === "/docs/1") && send());
  const tab = await open(t, url);

  await t.test("keeps text that does not fit into localStorage, also from the user's other tab", async () => {
    await click(tab, "Edit");
    await tab.shows("It is your turn");
    await evaluate(tab, 'void (Storage.prototype.setItem = () => { throw new Error("full"); })');
    isDown = true;
    await type(tab, " private");
    assert.equal(await warnsOnLeaving(tab), true);
    await click(tab, "Done");
    await becomes(tab, '!document.querySelector("#edit").disabled');

    isDown = false;
    const other = await tab.hide();
    await other.send("Page.navigate", { url });
    await click(other, "Edit");
    await type(other, " other");
    await click(other, "Done");
    await becomes(other, '!document.querySelector("#edit").disabled');
    await other.close();
    await tab.resume();
    await tab.shows("Dear team, other");
    assert.equal(await text(tab), "Dear team, private");

    await click(tab, "Discard my draft");
    await click(tab, "Cancel");
    assert.equal(await text(tab), "Dear team, private");
    await click(tab, "Discard my draft");
    await click(tab, "Yes, discard it");
    assert.deepEqual([await text(tab), await warnsOnLeaving(tab)], [await stored(), false]);
  });

  await t.test("says that the document was busy", async () => {
    const bob = await open(t, `${url}/?user=Bob`);
    await click(bob, "Edit");
    await bob.shows("It is your turn");
    await evaluate(tab, 'document.querySelector("#edit").onclick()');
    await tab.shows("Somebody else was faster");
  });

  await t.test("says whether the document or the user is unknown", async () => {
    await tab.send("Page.navigate", { url: `${url}/?id=4` });
    await tab.shows("There is no such document");
    assert.doesNotMatch(await evaluate(tab, "document.body.innerText"), /logged in|Take over/);

    await tab.send("Page.navigate", { url: `${url}/?user=Carol` });
    await tab.shows("You are not logged in");
  });

  await t.test("fits a small phone", async () => {
    await tab.send("Emulation.setDeviceMetricsOverride", {
      width: 320,
      height: 568,
      deviceScaleFactor: 1,
      mobile: true,
    });
    await reload(tab);
    await tab.shows("Meeting agenda");
    assert.equal(await evaluate(tab, "document.documentElement.scrollWidth"), 320);
  });
});

/** Starts the example. While `outage.isOn`, Alice can view the document, but can neither begin a turn nor save. */
async function exampleWithOutage(t) {
  const outage = { isOn: false };
  const hasProof = ({ url, headers }) => url === "/docs/1" && Number(headers["content-length"]) > VIEW.body.length;
  const fails = (request) => outage.isOn && request.headers["x-user"] === "Alice" && hasProof(request);
  const [url, stored] = await example(t, (request, send) => !fails(request) && send());

  const alice = await open(t, url);
  await click(alice, "Edit");
  await alice.shows("It is your turn");
  return { url, stored, outage, alice };
}

test("the example asks before it replaces the text of a user who is editing", limit, async (t) => {
  const { url, stored, outage, alice } = await exampleWithOutage(t);
  outage.isOn = true;
  await type(alice, " from Alice");
  const bob = await open(t, `${url}/?user=Bob`);
  await takeOver(bob);
  await type(bob, " from Bob");
  await alice.shows("Dear team, from Bob");
  outage.isOn = false;

  await click(alice, "Replace it with my draft");
  await alice.shows("Bob is editing. End that turn");
  await click(alice, "Cancel");
  await reload(alice);
  await alice.shows("Dear team, from Bob");

  await click(alice, "Replace it with my draft");
  await type(bob, " again");
  await alice.shows("Dear team, from Bob again");
  await click(alice, "Yes, take over");
  await click(alice, "Done");
  await alice.shows("Nobody is editing.");
  assert.deepEqual([await text(alice), await stored()], ["Dear team, from Alice", "Dear team, from Bob again"]);

  await reload(bob);
  await click(bob, "Edit");
  await bob.shows("It is your turn");
  await reload(alice);
  await alice.shows("Bob is editing.");
  await click(alice, "Replace it with my draft");
  await click(alice, "Yes, take over");
  await until(async () => (await stored()) === "Dear team, from Alice");
});

test("the example says how to save after a failed Done, and Edit puts the cursor into the text", limit, async (t) => {
  const { stored, outage, alice } = await exampleWithOutage(t);
  outage.isOn = true;
  await alice.send("Input.insertText", { text: " hello" });
  await click(alice, "Done");
  await alice.shows("Unsaved draft. Press Edit to save it.");
  await click(alice, "Edit");
  await alice.shows("Your turn could not begin. The server is not available.");

  outage.isOn = false;
  await click(alice, "Edit");
  await until(async () => (await stored()) === "Dear team, hello");
});

test("a user's tab of the example follows the one that took over its draft", limit, async (t) => {
  const { url, stored, alice: first } = await exampleWithOutage(t);
  await first.send("Network.enable");
  await first.send("Network.setBlockedURLs", { urls: ["*/docs/1"] });
  await type(first, " one");
  await first.shows("Unsaved draft. The server is not available.");

  const second = await first.hide();
  await second.send("Page.navigate", { url });
  await becomes(second, 'document.querySelector("#status").textContent.includes("You are editing in another tab")');
  await takeOver(second);
  await type(second, " two");
  await until(async () => (await stored()) === "Dear team, one two");

  await first.send("Network.setBlockedURLs", { urls: [] });
  await first.resume();
  await first.shows("You have lost your turn. You are editing in another tab.");
  await until(async () => (await text(first)) === "Dear team, one two");
  assert.equal(await evaluate(first, 'document.querySelector("#conflict").hidden'), true);
});

/** Opens `code` as Alice. A save waits for `doc.gate` before it is verified. */
async function application(t, code) {
  const locks = lockEndpoint(memory(), { authorize: () => ({ id: "7", value: "Alice" }) });
  const doc = { text: "stored", kinds: [] };
  const url = await site(t, code, async (req, res) => {
    const { kind, proof, text } = (req.body = await json(req).catch(() => ({})));
    if (req.url === "/locks") return serveLocks(locks, req, res).then(() => doc.kinds.push(kind));
    if (text) await doc.gate;
    await locks.verify("7", "lock:doc:1", proof).then(
      () => res.end((doc.text = text ?? doc.text)),
      () => res.writeHead(409).end(),
    );
  });
  return [await open(t, url), doc];
}

const [, setup] = examples("React, Vue and Svelte");
const PRELUDE = `import { http } from "tenure/http";
  const store = http("/locks");
  const label = ({ status, editor, loaded }) => [status, editor?.value, loaded].join(" ").trim();
  globalThis.post = async (body) => (await fetch("/doc", { method: "POST", body: JSON.stringify(body), keepalive: true })).text();`;
const COMPONENTS = {
  "React in StrictMode": `
    import { StrictMode, createElement, useEffect, useMemo, useSyncExternalStore } from "react";
    import { createRoot } from "react-dom/client";
    import { editingTurn } from "tenure/http";
    function saveOnLeaving(turn) {
      const save = () => globalThis.isDirty && turn.save((proof) => post({ proof, text: "last" })).catch(console.error);
      addEventListener("pagehide", save);
      return () => {
        removeEventListener("pagehide", save);
        save();
      };
    }
    function Document() {
      const turn = useMemo(() => editingTurn(store, "lock:doc:1", { load: (proof) => post({ proof }) }), []);
      const state = useSyncExternalStore(turn.subscribe, turn.getSnapshot);
      useEffect(() => saveOnLeaving(turn), [turn]);
      return createElement("button", { onClick: () => (globalThis.turn = turn).edit() }, label(state));
    }
    globalThis.root = createRoot(document.querySelector("main"));
    root.render(createElement(StrictMode, {}, createElement(Document)));`,
  "Vue with reactive proxies": `
    import { editingTurn } from "tenure/http";
    import { createApp, h, onMounted, onUnmounted, reactive, shallowRef } from "vue";
    globalThis.turn = reactive(editingTurn(reactive(store), "lock:doc:1", reactive({ load: (proof) => post({ proof }) })));
    globalThis.root = createApp({ setup() {
      const draft = turn;
      ${setup}
      return () => h("button", { onClick: turn.edit }, label(reactive(state.value)));
    } });
    root.mount("main");`,
};

for (const [framework, component] of Object.entries(COMPONENTS)) {
  test(`${framework} edits, and its unmounting does not overtake a save`, limit, async (t) => {
    const [tab, doc] = await application(t, PRELUDE + component);
    await click(tab, "viewing");
    await tab.shows("editing Alice stored");
    const gate = deferred();
    doc.gate = gate.promise;
    await evaluate(tab, '{ turn.save((proof) => post({ proof, text: "last" })); root.unmount(); }');
    await becomes(tab, 'turn.getSnapshot().reason === "done"');
    gate.resolve();
    await becomes(tab, 'turn.getSnapshot().status === "viewing"');
    await until(() => doc.text === "last");
  });
}

const ON_HIDDEN = 'document.onvisibilitychange = () => turn.save((proof) => post({ proof, text: "last" }));';
for (const [when, isDirty, leave] of [
  ["in an effect's cleanup", true, "root.unmount()"],
  ["at pagehide", true, "location.reload()"],
  ["at a reload's visibilitychange", false, `${ON_HIDDEN} location.reload()`],
  ["at a navigation's visibilitychange", false, `${ON_HIDDEN} location.assign("/away")`],
]) {
  test(`React saves ${when}`, limit, async (t) => {
    const [tab, doc] = await application(
      t,
      `${PRELUDE} globalThis.isDirty = ${isDirty}; ${COMPONENTS["React in StrictMode"]}`,
    );
    await click(tab, "viewing");
    await tab.shows("editing Alice stored");
    await evaluate(tab, `void setTimeout(() => { ${leave} })`);
    await until(() => doc.text === "last");
  });
}

for (const [how, leave] of Object.entries({ reloading: reload, closing: (tab) => tab.close() })) {
  test(`${how} a visible tab releases`, limit, async (t) => {
    const [tab, doc] = await application(t, PRELUDE + COMPONENTS["React in StrictMode"]);
    await click(tab, "viewing");
    await tab.shows("editing Alice stored");
    await leave(tab);
    await until(() => doc.kinds.includes("release"));
  });
}
