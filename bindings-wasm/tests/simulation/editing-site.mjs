// An application with the real lock endpoint and a fenced document, and its users' tabs, in virtual time. All tabs share
// one page, so they are hidden and left together.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";

import { between, installFakeTime, now, sleep } from "./time.mjs";

installFakeTime();
// The real one completes in real time.
crypto.subtle.digest = async (_, bytes) => Uint8Array.from(createHash("sha256").update(bytes).digest()).buffer;
let suspended = 0;
Date.now = () => now() + suspended;
const window = new EventTarget();
globalThis.document = Object.assign(new EventTarget(), { hidden: false });
globalThis.addEventListener = window.addEventListener.bind(window);
globalThis.removeEventListener = window.removeEventListener.bind(window);

const { editingTurn, http } = await import("tenure/http");
const { Fence, memory } = await import("tenure/memory");
const { lockEndpoint } = await import("tenure/server");

export const page = {
  setHidden(hidden) {
    document.hidden = hidden;
    for (const target of [document, window]) target.dispatchEvent(new Event("visibilitychange"));
  },
  /** Returns `false` if the browser would ask the user first. */
  beginNavigation: () => window.dispatchEvent(new Event("beforeunload", { cancelable: true })),
  goOnline: () => window.dispatchEvent(new Event("online")),
  leave: () => window.dispatchEvent(new Event("pagehide")),
  restore: () => window.dispatchEvent(new Event("pageshow")),
  /** Time passes, and no timer runs. */
  freeze: (ms) => (suspended += ms),
};

export const failWith = (status, headers) => async () => new Response("", { status, headers });
export const loseReply = (_, send) => send().then(failWith(502));

export class Site {
  store = memory();
  fence = new Fence();
  text = "";
  tabs = [];
  /** Broken invariants. The package would catch an exception. */
  faults = [];
  loggedOut = new Set();
  #authorize = ({ headers }, name) => {
    const id = headers.get("User");
    return name !== "secret" && !this.loggedOut.has(id) && { id, value: id };
  };
  locks = lockEndpoint(this.store, { authorize: this.#authorize, allowTakeOver: ({ id }) => id !== "guest" });
  #withoutHook = lockEndpoint(this.store, { authorize: this.#authorize });

  /** A `route` to an instance that knows only the first five kinds of request. */
  oldInstance = async ({ id, kind }, send) => {
    const code = { list: "malformed", takeOver: "unsupported" }[kind];
    const error = { tenure: 1, id, kind: "error", code, message: code, failure: "refused", permanent: true };
    return code ? Response.json(error, { status: 400 }) : send(this.#withoutHook);
  };

  tab(user, options) {
    this.tabs.push(new Tab(this, user, options));
    return this.tabs.at(-1);
  }

  /** Loads the document, or with `text` saves it. */
  async access(user, proof, text) {
    this.fence.admit(await this.locks.verify(user, "doc", proof));
    return (this.text = text ?? this.text);
  }

  /** Runs `scenario`, and unsubscribes. `simulate` fails if a timer is left running after that. */
  static async run(scenario) {
    page.restore();
    page.setHidden(false);
    const site = new Site();
    await scenario(site).catch((error) => {
      for (const { store } of site.tabs) store.close();
      throw error;
    });
    for (const tab of site.tabs) tab.unsubscribe();
    await sleep(100_000);
    assert.deepEqual(site.faults, []);
  }
}

class Tab {
  requests = [];
  states = [];
  /** Stands between the tab and the endpoint. */
  route = undefined;
  loadTime = 10;
  /** The page's nonce of each save in flight. */
  #saving = [];
  /** When the lease of each nonce ends at the latest. */
  #expiry = new Map();
  #loadedNonce;

  constructor(site, user, options) {
    Object.assign(this, { site, user });
    this.store = http("http://127.0.0.1/locks", { headers: { User: user }, fetch: this.#fetch });
    const load = async (proof, signal) => {
      const text = await site.access(user, proof);
      await sleep(this.loadTime);
      if (!signal.aborted) this.#loadedNonce = proof.split(".")[1];
      return text;
    };
    this.turn = editingTurn(this.store, "doc", { load, ...options });
    this.unsubscribe = this.turn.subscribe((state) => {
      const before = this.states.at(-1);
      if (state.reason === "idle" && before.status === "editing") this.expect(before.idle, "no idle warning");
      if (state.status === "loading" && before.status !== "loading")
        this.expect(!document.hidden, "granted while hidden");
      this.states.push({ ...state, at: now() });
      this.checkLease();
    });
  }

  get state() {
    return this.turn.getSnapshot();
  }

  get summary() {
    return [this.state.status, this.state.reason].filter(Boolean).join(": ");
  }

  sent(kind) {
    return this.requests.filter((request) => request.kind === kind);
  }

  /** The save reaches the server after `delay`. */
  save(text, delay) {
    return this.turn.save(async (proof) => {
      const nonce = proof.split(".")[1];
      this.#saving.push(nonce);
      await sleep(delay);
      return this.site
        .access(this.user, proof, text)
        .finally(() => this.#saving.splice(this.#saving.indexOf(nonce), 1));
    });
  }

  expect(condition, fault) {
    if (!condition) this.site.faults.push(`${this.user}: ${fault}`);
  }

  checkLease() {
    const isValid = Date.now() < this.#expiry.get(this.#loadedNonce);
    this.expect(this.state.status !== "editing" || isValid, "editing without a lease that has raised the fence");
  }

  #fetch = async (url, { method, headers, body }) => {
    const [request, sentAt] = [JSON.parse(body), Date.now()];
    const { kind, nonce, ttl } = request;
    this.requests.push({ ...request, at: now() });
    this.expect(!document.hidden || !["list", "observe", "acquire", "takeOver"].includes(kind), `${kind} while hidden`);
    if (kind === "release") {
      this.expect(!this.#saving.includes(nonce), "released during a save");
      this.#expiry.set(nonce, 0);
    }
    await sleep(between(5, 40));
    const send = (locks = this.site.locks) => locks(new Request(url, { method, headers, body }));
    const response = await (this.route?.(request, send) || send());
    await sleep(between(5, 40));
    if (!response.ok) return response;
    const reply = await response.json();
    const expiry = this.#expiry.get(nonce);
    if (reply.ttl && expiry !== 0) this.#expiry.set(nonce, Math.max(expiry ?? 0, sentAt + ttl));
    return Response.json(reply);
  };
}
