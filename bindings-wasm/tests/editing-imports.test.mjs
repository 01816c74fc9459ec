// The editing turn costs nothing until a page uses it.
import assert from "node:assert/strict";
import { test } from "node:test";

import { createElement, useSyncExternalStore } from "react";
import { renderToString } from "react-dom/server";
import { editingDraft, editingTurn, editorList, http } from "tenure/http";

import { sleep } from "./behaviour/helpers.mjs";
import { bundle, isolated } from "./downloads.mjs";

test("a bundle has only the editing code that it imports", async () => {
  async function filesOf(names) {
    const { inputs } = await bundle(`export { http, ${names} } from "tenure/http";`, "page");
    return inputs.flatMap((input) => /dist\/editing\/(\w+)/.exec(input)?.[1] ?? []);
  }
  assert.deepEqual(await filesOf("LockManager, Election"), []);
  assert.ok(!(await filesOf("editorList")).includes("turn"));
  assert.ok((await filesOf("editingTurn")).includes("turn"));
  assert.ok(!(await filesOf("editingTurn")).includes("draft"));
});

test("rendering on a server sends nothing, also if it subscribes briefly as Svelte does", async (t) => {
  const fetch = t.mock.fn();
  const store = http("http://127.0.0.1/locks", { fetch });
  const sources = [
    editingDraft(store, "doc", { load: fetch, save: fetch, storageKey: "draft" }),
    editingTurn(store, "doc", { load: fetch }),
    editorList(store, ["doc"]),
  ];
  for (const { subscribe, getSnapshot } of sources) {
    const states = [];
    renderToString(createElement(() => states.push(useSyncExternalStore(subscribe, getSnapshot, getSnapshot))));
    subscribe((state) => states.push(state))();
    assert.ok(states.length === 2 && states[0] === states[1] && Object.isFrozen(states[0]));
  }
  await sleep(20);
  assert.equal(fetch.mock.callCount(), 0);
});

test("a content security policy that refuses only the instantiation, as in WebKit, is named with the remedy", async (t) => {
  const { files } = await bundle('export { Fence } from "tenure/http";', "page");
  const { Fence } = await import(
    `data:text/javascript;base64,${Buffer.from(isolated(files[0].contents)).toString("base64")}`
  );
  t.mock.method(WebAssembly, "Instance", function () {
    throw new WebAssembly.CompileError("Refused to create a WebAssembly object because 'unsafe-eval' is not allowed");
  });
  assert.throws(() => new Fence().admit(1n), { message: /^the content security policy .* add 'wasm-unsafe-eval'/ });
});
