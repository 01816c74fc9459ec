// Clients of a Worker that hang up while it waits for a lock or holds it (L22).
import assert from "node:assert/strict";
import { get } from "node:http";
import { join } from "node:path";
import { describe, test } from "node:test";

import { sleep, until } from "./behaviour/helpers.mjs";
import { serve } from "./workerd.mjs";

const limit = { timeout: 120_000 };
const ids = Array.from({ length: 100 }, (_, id) => `${id}`);

async function start(t) {
  const options = { date: "2026-01-01", flags: ["enable_request_signal"], objects: { LOCKS: "LockObject" } };
  const origin = await serve(t, join(import.meta.dirname, "pages/departures.js"), options);
  const ask = async (path) => (await fetch(`${origin}/${path}`)).json();
  function client(style, id) {
    const request = get(`${origin}/${style}/${id}`, { agent: false });
    const answer = new Promise((resolve) => {
      request.on("response", (response) => response.toArray().then((parts) => resolve(parts.join("")), resolve));
      request.on("error", resolve);
    });
    // workerd cancels a request after a reset, but not after an orderly close.
    return { id, answer, hangUp: () => request.socket.writable && request.socket.resetAndDestroy() };
  }
  /** Starts a holder, which stays until `ask("open")`, and a hundred waiters. */
  async function crowd(style) {
    const holder = client(style === "shared" ? "plain" : style, "holder");
    await until(async () => (await ask("state")).started.length === 1);
    const waiters = ids.map((id) => client(style, id));
    await until(async () => (await ask("state")).arrived === 1 + ids.length);
    const staying = waiters.filter((_, index) => index === 50 || Math.random() < 0.1);
    return { holder, staying, leaving: waiters.filter((waiter) => !staying.includes(waiter)) };
  }
  return { ask, client, crowd };
}

const hangUp = (clients) => Promise.all(clients.map((one) => sleep(Math.random() * 500).then(one.hangUp)));
const served = (clients) => Promise.all(clients.map(async ({ id, answer }) => assert.equal(await answer, id)));

describe("a hundred clients wait, and most hang up", { concurrency: 2 }, () => {
  for (const [style, title] of Object.entries({
    shared: "a manager at module level",
    plain: "a manager in each request",
    signalled: "waitUntil and the request's signal",
  })) {
    test(`no departed waiter takes the lock, with ${title}`, limit, async (t) => {
      const { ask, client, crowd } = await start(t);
      const { holder, staying, leaving } = await crowd(style);
      await hangUp(leaving);
      // After this round trip, workerd has seen the resets.
      await ask("state");
      await ask("open");
      await served([holder, ...staying]);
      await served([client(style, "last")]);
      const { started, finished } = await ask("state");
      assert.deepEqual(started.toSorted(), ["holder", "last", ...staying.map(({ id }) => id)].toSorted());
      assert.deepEqual(finished, started);
      if (style === "shared") assert.deepEqual(await ask("query"), { held: [], pending: [] });
    });
  }

  test("with waitUntil, holders that are left by their clients release", limit, async (t) => {
    const { ask, client, crowd } = await start(t);
    const { holder, staying, leaving } = await crowd("kept");
    holder.hangUp();
    await Promise.all([hangUp(leaving), ask("open"), served(staying)]);
    await until(async () => (await ask("state")).finished.length === 1 + ids.length);
    await served([client("kept", "last")]);
    const { started, finished } = await ask("state");
    assert.deepEqual(finished, started);
  });

  test("with the manual's pattern, no lock stays taken while it goes round", limit, async (t) => {
    const { ask, client, crowd } = await start(t);
    const { holder, staying, leaving } = await crowd("signalled");
    holder.hangUp();
    await Promise.all([hangUp(leaving), ask("open"), served(staying)]);
    await served([client("signalled", "last")]);
    const { started, finished } = await ask("state");
    assert.deepEqual(finished, started);
  });
});
