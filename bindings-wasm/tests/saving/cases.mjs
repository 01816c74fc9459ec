// The page and the server of the editing guide, in any browser. `TENURE_SCREENSHOTS` names a folder for pictures.
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { env } from "node:process";
import { test } from "node:test";

import { editingDraft, http } from "tenure/http";

import { deferred, until } from "../behaviour/helpers.mjs";
import { examples } from "../downloads.mjs";
import { startGuide } from "./guide-server.mjs";

const limit = { timeout: 400_000 };

/** 70 kB, which is more than `keepalive` allows. */
const LONG = "All work and no play. ".repeat(3_200);
const SHORT = "Dear team,";

const EXTEND_LEASES = "UPDATE tenure_v1_lease SET expires_at = now() + interval '1 hour' WHERE expires_at > now()";

const AREA = 'document.querySelector("textarea")';

const REACT = `${examples("React, Vue and Svelte")[0]}
  import { StrictMode, createElement } from "react";
  import { createRoot } from "react-dom/client";
  import { http } from "tenure/http";
  const store = http("/locks");
  function Document() {
    const [{ status, value = "" }, draft] = useDocument(store, "alice", "1");
    const onInput = ({ target }) => draft.change(target.value);
    return [
      createElement("textarea", { key: 1, value, readOnly: status !== "editing", onInput }),
      createElement("button", { key: 2, onClick: draft.edit }, "Edit"),
      createElement("button", { key: 3, onClick: () => root.unmount() }, "Close"),
    ];
  }
  document.body.innerHTML = "<main></main>";
  const root = createRoot(document.querySelector("main"));
  root.render(createElement(StrictMode, {}, createElement(Document)));`;

/** A page on the turn alone, which leaves while its save is with the server. */
const TURN = `import { editingTurn, http } from "tenure/http";
  const post = (request) => fetch("/docs/1", { method: "POST", body: JSON.stringify(request) });
  const turn = editingTurn(http("/locks"), "lock:doc:1", { load: async (proof) => (await post({ proof })).json() });
  const [area, edit, done] = document.querySelectorAll("textarea, button");
  turn.subscribe(({ status, loaded }) => {
    area.readOnly = status !== "editing";
    area.value ||= loaded ?? "";
  });
  area.oninput = () => turn.save((proof, number) => post({ proof, number, value: area.value })).catch(() => {});
  edit.onclick = turn.edit;
  done.onclick = turn.done;`;

/** Alice's tab and the server. Texts are compared by what follows the document's start, to keep messages short. */
class Scene {
  constructor(site, tab, start) {
    Object.assign(this, { site, tab, start });
  }

  run = (code) => this.tab.call(`(() => ${code})`);
  becomes = (code) => until(() => this.run(code).catch(() => false), 90);
  shows = (text) => this.becomes(`document.body.innerText.includes(${JSON.stringify(text)})`);

  #added = (text) => (text.startsWith(this.start) ? text.slice(this.start.length) : `lost: ${text.slice(0, 40)}`);
  shown = async () => this.#added(await this.run(`${AREA}.value`));
  stored = async () => this.#added(await this.site.stored());
  isStored = (added) => until(async () => (await this.stored()) === added, 90);

  /** The click comes after the script has returned, because it may replace the page. */
  async click(label) {
    const button = `[...document.querySelectorAll("button, a")].find((one) => one.textContent === "${label}")`;
    await this.becomes(`Boolean(${button})`);
    await this.run(`void setTimeout(() => ${button}.click())`);
  }

  async edit() {
    await this.becomes(`${AREA} !== null`);
    await this.click("Edit");
    await this.becomes(`!${AREA}.readOnly`);
  }

  /** `then` runs in the same task, so that the pause before a save cannot end first. */
  type(text, then = "") {
    const input = `${AREA}.value += "${text}"; ${AREA}.dispatchEvent(new Event("input", { bubbles: true }))`;
    return this.run(`{ ${input}; ${then} }`);
  }

  /** Runs `navigation`, and waits for the next page. */
  async leave(navigation) {
    await this.run(`{ document.body.dataset.isOld = "yes"; setTimeout(() => ${navigation}); }`);
    await this.becomes('document.readyState === "complete" && !document.body.dataset.isOld');
  }

  /** Holds back the next save, and resolves when it has arrived, to a function that lets it go on to its status. */
  async typeSlowSave(text) {
    const [arrived, gate] = [deferred(), deferred()];
    this.site.gate = (request) => {
      this.site.gate = undefined;
      arrived.resolve(request);
      return gate.promise;
    };
    await this.type(text);
    const request = await arrived.promise;

    return async () => {
      gate.resolve();
      await until(() => request.status);
      return request.status;
    };
  }

  /** Waits for a release. An expiry would come too late, since the lease is extended first. */
  async isReleased() {
    await this.site.pool.query(EXTEND_LEASES);
    const bob = this.bob();
    const stop = bob.subscribe(() => {});
    await until(() => bob.getSnapshot().editor === null, 90).finally(stop);
  }

  bob() {
    const headers = { User: "bob" };
    const post = (request) =>
      fetch(`${this.site.url}/docs/1`, { method: "POST", headers, body: JSON.stringify(request) });
    const store = http(`${this.site.url}/locks`, { headers });
    return editingDraft(store, "lock:doc:1", { load: post, save: post, pollInterval: 250 });
  }
}

const RELOAD = "location.reload()";
const LINK = 'document.querySelector("a").click()';

/** `open(t, url)` returns a tab with `call`, `hide`, `freeze`, `resume` and `screenshot`. */
export function guideCases(open, browser) {
  /** Alice opens the document, and has the turn. */
  async function editing(t, start, script) {
    const site = await startGuide(t, script);
    await site.pool.query("UPDATE documents SET body = $1", [start]);
    const scene = new Scene(site, await open(t, site.url), start);
    await scene.becomes('document.readyState === "complete" && location.protocol === "http:"');
    await scene.edit();
    return scene;
  }

  test("a tab that is frozen until its lease has expired loses no text", limit, async (t) => {
    const alice = await editing(t, LONG);
    await alice.run(`void document.addEventListener("visibilitychange", () => (document.title = "was hidden"))`);
    const letArrive = await alice.typeSlowSave("one");
    await alice.type(" two");
    await alice.tab.hide();
    await alice.becomes('document.title === "was hidden"');
    await alice.tab.freeze();
    await letArrive();

    const bob = alice.bob();
    t.after(bob.subscribe(() => {}));
    await until(() => bob.getSnapshot().editor === null, 90);
    await alice.tab.resume();
    await alice.becomes(`${AREA}.readOnly`);
    assert.equal(await alice.shown(), "one two");

    await alice.edit();
    await alice.isStored("one two");
  });

  test("Done during a slow save stores the newest text, and releases", limit, async (t) => {
    const alice = await editing(t, LONG);
    const letArrive = await alice.typeSlowSave("one");
    await alice.type(" two", 'document.querySelectorAll("button")[1].click()');
    await alice.becomes(`${AREA}.readOnly`);
    await letArrive();

    await alice.isStored("one two");
    await alice.isReleased();
  });

  for (const [how, navigation] of Object.entries({ "a reload": RELOAD, "a link": LINK })) {
    test(`${how} during a slow save keeps 70 kB, and does not lock its user out`, limit, async (t) => {
      const alice = await editing(t, LONG);
      const letArrive = await alice.typeSlowSave("one");
      // Later saves hang too, so only storage can keep the text.
      alice.site.gate = () => new Promise(() => {});
      await alice.type(" two");
      await alice.leave(navigation);
      await alice.isReleased();
      if (navigation === LINK) await alice.leave('location.assign("/")');
      await alice.shows("your text is not saved");
      assert.deepEqual([await alice.shown(), await alice.stored()], ["one two", ""]);

      alice.site.gate = undefined;
      await alice.edit();
      await alice.isStored("one two");
      assert.deepEqual([await letArrive(), await alice.stored()], [409, "one two"]);
      await alice.becomes("localStorage.length === 0");
    });

    test(`${how} stores a short text with the last save, which releases`, limit, async (t) => {
      const alice = await editing(t, SHORT);
      const letArrive = await alice.typeSlowSave("one");
      await alice.type(" two");
      await alice.leave(navigation);
      await alice.isStored("one two");
      await alice.isReleased();
      assert.deepEqual([await letArrive(), await alice.stored()], [409, "one two"]);
    });
  }

  test("after a take-over, both texts are shown, and nothing is saved until the user chooses", limit, async (t) => {
    const alice = await editing(t, LONG);
    const letArrive = await alice.typeSlowSave("Alice's");

    const bob = alice.bob();
    t.after(bob.subscribe(() => {}));
    await until(() => bob.getSnapshot().editor);
    assert.equal(await bob.takeOver(), true);
    bob.change(`${LONG}Bob's`);
    assert.equal(await letArrive(), 409);
    await alice.shows("Somebody else has the turn");

    await alice.click("Replace it with my text");
    await until(() => alice.site.lockReplies.includes("busy"), 90);
    await alice.shows("This was saved meanwhile");
    await bob.done();

    await alice.leave(RELOAD);
    await alice.edit();
    await alice.shows("no play. Bob's");
    if (env.TENURE_SCREENSHOTS) {
      await writeFile(join(env.TENURE_SCREENSHOTS, `guide-${browser}.png`), await alice.tab.screenshot(), "base64");
    }
    await alice.click("Done");
    await alice.isReleased();
    assert.deepEqual([await alice.shown(), await alice.stored()], ["Alice's", "Bob's"]);

    await alice.click("Replace it with my text");
    await alice.isStored("Alice's");
  });

  test("a page gives up its unsaved text once another of its user's has continued it", limit, async (t) => {
    const alice = await editing(t, SHORT);
    alice.site.gate = () => Promise.reject(new Error("the server is down"));
    await alice.type("one", 'document.querySelectorAll("button")[1].click()');
    await alice.isReleased();
    await alice.shows("Press Edit to save it");
    alice.site.gate = undefined;

    // A frame has its own copy of the package, as a tab does.
    await alice.run('void document.body.append(Object.assign(document.createElement("iframe"), { src: "/" }))');
    const tab = { call: (code) => alice.tab.call(`(() => window.frames[0].eval(${JSON.stringify(`(${code})()`)}))`) };
    const other = new Scene(alice.site, tab, SHORT);
    await other.shows("your text is not saved");
    await other.edit();
    await other.type(" two");
    await alice.isStored("one two");
    await until(async () => (await alice.shown()) === "one two", 90);
  });

  test("React saves 70 kB and releases when it unmounts", limit, async (t) => {
    const alice = await editing(t, LONG, REACT);
    await alice.type("one", 'document.querySelectorAll("button")[1].click()');
    await alice.isStored("one");
    await alice.isReleased();
  });

  test("the release of a turn without a draft does not overtake a save at a link", limit, async (t) => {
    const alice = await editing(t, LONG, TURN);
    const letArrive = await alice.typeSlowSave("one");
    await alice.leave(LINK);
    // A release would have been sent before the next page's requests.
    await alice.leave('location.assign("/")');
    assert.deepEqual([await letArrive(), await alice.stored()], [204, "one"]);
  });
}
