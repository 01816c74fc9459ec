// Alice's browser with drafts, and a server that follows the guide, in virtual time. Her tabs share the page of
// editing-site.mjs and one `localStorage`. Bob is in another browser, so he talks to the endpoint directly.
import assert from "node:assert/strict";

import { Site, page } from "./editing-site.mjs";
import { between, now, sleep } from "./time.mjs";

const { editingDraft, http } = await import("tenure/http");

export const KEY = "draft:alice:doc";
export const never = () => new Promise(() => {});

const randomId = () => Buffer.from(crypto.getRandomValues(new Uint8Array(16))).toString("hex");

class Storage {
  items = new Map();
  /** `full` fails writes, and `blocked` everything. */
  fault = undefined;

  getItem(key) {
    this.#failIf("blocked");
    return this.items.get(key) ?? null;
  }

  setItem(key, text) {
    this.#failIf("blocked", "full");
    this.items.set(key, text);
  }

  removeItem(key) {
    this.#failIf("blocked");
    this.items.delete(key);
  }

  #failIf(...faults) {
    if (faults.includes(this.fault)) throw new DOMException(this.fault, "StorageError");
  }
}

export class DraftSite {
  storage = (globalThis.localStorage = new Storage());
  tabs = new Set();
  /** The requests of all saves, with their `init` and time. */
  saves = [];
  /** Stands between a tab and the document's route: `(request, send) => response`. */
  route = undefined;
  /** Is told of each write, before it is applied. */
  onWrite = () => {};

  constructor(site) {
    this.site = site;
    this.text = "start";
  }

  static run(scenario) {
    return Site.run(async (site) => {
      const drafts = new DraftSite(site);
      try {
        await scenario(drafts);
      } finally {
        for (const tab of drafts.tabs) tab.crash();
      }
    });
  }

  /** Opens a tab, and waits until it shows the document. */
  async open(options) {
    const tab = new DraftTab(this, options);
    await sleep(500);
    return tab;
  }

  async editing(options) {
    const tab = await this.open(options);
    assert.equal(await tab.draft.edit(), true);
    return tab;
  }

  /** Returns whether the browser would ask the user before leaving. */
  asksBeforeLeaving() {
    return !page.beginNavigation();
  }

  /** Unloads all tabs. */
  async leave() {
    page.leave();
    page.setHidden(true);
    // A release is sent in a microtask.
    await sleep(1);
    for (const tab of this.tabs) tab.crash();
    page.restore();
    page.setHidden(false);
  }

  /** The document's route. */
  async serve(user, { proof, number, value, last }) {
    const { locks, fence } = this.site;
    if (proof === undefined) return Response.json(this.text);

    try {
      const token = await locks.verify(user, "doc", proof);
      fence.admit(token, number && BigInt(number));
    } catch {
      return new Response(null, { status: 409 });
    }
    if (value === undefined) return Response.json(this.text);

    this.onWrite(value);
    this.text = value;
    if (last) await locks.release(user, "doc", proof);
    return new Response(null, { status: 204 });
  }

  /** Bob takes the lock, from its holder if there is one, and saves `edit(text)`. A `last` save releases. */
  async bobEdits(edit, { last = true } = {}) {
    const ask = async (request) => {
      const body = JSON.stringify({ tenure: 1, id: randomId(), ...request });
      const headers = { User: "bob", "Content-Type": "application/json" };
      return (await this.site.locks(new Request("http://127.0.0.1/locks", { method: "POST", headers, body }))).json();
    };
    const { grant, token } = (await ask({ kind: "list", names: ["doc"] })).locks[0];
    const nonce = randomId();
    const granted = await ask({ kind: grant ? "takeOver" : "acquire", name: "doc", nonce, ttl: 30_000, grant, token });

    const proof = `${granted.token}.${nonce}`;
    const text = await (await this.serve("bob", { proof })).json();
    const { ok } = await this.serve("bob", { proof, number: 1, value: edit(text), last });
    assert.ok(ok);
  }
}

class DraftTab {
  #site;
  #store;
  #isAlive = true;
  /** The number of ordinary saves in flight, by proof. */
  #saving = new Map();

  constructor(site, options) {
    this.#site = site;
    this.#store = http("http://127.0.0.1/locks", { headers: { User: "alice" }, fetch: this.#askEndpoint });
    const settings = { load: this.#post, save: this.#save, storageKey: KEY, ...options };
    this.draft = editingDraft(this.#store, "doc", settings);
    this.unsubscribe = this.draft.subscribe(() => {});
    site.tabs.add(this);
  }

  get state() {
    return this.draft.getSnapshot();
  }

  /** The value, and whether it is unsaved or in conflict. */
  get summary() {
    const { value, unsaved, conflict } = this.state;
    if (conflict) return `${value} (conflicts with ${conflict.value})`;
    return unsaved ? `${value} (unsaved)` : value;
  }

  type(word) {
    this.draft.change(`${this.state.value} ${word}`);
  }

  /** Ends the tab without an event. What it has sent may still arrive, but it gets no more replies. */
  crash() {
    this.#isAlive = false;
    this.#site.tabs.delete(this);
    this.#store.close();
    this.unsubscribe();
  }

  async #travel(send) {
    if (!this.#isAlive) return never();
    await sleep(between(5, 40));
    const [outcome] = await Promise.allSettled([send()]);
    await sleep(between(5, 40));

    if (!this.#isAlive) return never();
    if (outcome.status === "rejected") throw outcome.reason;
    return outcome.value;
  }

  #askEndpoint = (url, { method, headers, body }) =>
    this.#travel(() => this.#site.site.locks(new Request(url, { method, headers, body })));

  #post = (request) => {
    const send = () => this.#site.serve("alice", request);
    return this.#travel(() => this.#site.route?.(request, send) || send());
  };

  #save = async (request, init) => {
    this.#site.saves.push({ ...request, ...init, at: now() });
    if (request.last) return this.#post(request);

    const earlier = this.#saving.get(request.proof);
    if (earlier && !earlier.aborted) this.#site.site.faults.push("two saves in flight");
    this.#saving.set(request.proof, init.signal);
    try {
      return await this.#post(request);
    } finally {
      if (!init.signal.aborted) this.#saving.delete(request.proof);
    }
  };
}
