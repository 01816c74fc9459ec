// The editing turn costs nothing until a page uses it.
import assert from "node:assert/strict";
import { test } from "node:test";

import { createElement, useSyncExternalStore } from "react";
import { renderToString } from "react-dom/server";
import { editingTurn, editorList, http } from "tenure/http";

import { sleep } from "./behaviour/helpers.mjs";
import { bundle } from "./downloads.mjs";

test("a bundle has only the editing code that it imports", async () => {
  async function filesOf(names) {
    const { inputs } = await bundle(`export { http, ${names} } from "tenure/http";`, "page");
    return inputs.flatMap((input) => /dist\/editing\/(\w+)/.exec(input)?.[1] ?? []);
  }
  assert.deepEqual(await filesOf("LockManager, Election"), []);
  assert.ok(!(await filesOf("editorList")).includes("turn"));
  assert.ok((await filesOf("editingTurn")).includes("turn"));
});

test("rendering on a server sends nothing, also if it subscribes briefly as Svelte does", async (t) => {
  const fetch = t.mock.fn();
  const store = http("http://127.0.0.1/locks", { fetch });
  for (const { subscribe, getSnapshot } of [editingTurn(store, "doc", { load: fetch }), editorList(store, ["doc"])]) {
    const states = [];
    renderToString(createElement(() => states.push(useSyncExternalStore(subscribe, getSnapshot, getSnapshot))));
    subscribe((state) => states.push(state))();
    assert.ok(states.length === 2 && states[0] === states[1] && Object.isFrozen(states[0]));
  }
  await sleep(20);
  assert.equal(fetch.mock.callCount(), 0);
});
