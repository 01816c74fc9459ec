// How long the lock endpoint waits for a holder record and its erasure, in virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";

import { memory, postgres } from "tenure";

import { deferred } from "./behaviour/helpers.mjs";
import { outcome, site } from "./behaviour/take-over.mjs";

/** Returns the reply, and after how many ms it came and the connection of a blocked statement was given up. */
async function whileBlocked(t, login, send) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  t.mock.method(AbortSignal, "timeout", (delay) => {
    const controller = new AbortController();
    setTimeout(() => controller.abort(new DOMException("timed out", "TimeoutError")), delay);
    return controller.signal;
  });
  const [sent, times] = [deferred(), {}];
  const note = (event) => (times[event] = Date.now() - login);
  const client = { query: () => (sent.resolve(), deferred().promise), release: () => note("givenUp") };
  const { backend } = postgres({ ...client, idleCount: 0, connect: async () => client });
  const authorize = () => (t.mock.timers.tick(login), "alice");
  t.mock.method(Response, "json", (body, init) => (note("replied"), new Response(JSON.stringify(body), init)));
  const reply = send(site({ ...memory(), backend }, "doc", { authorize, allowTakeOver: undefined }));
  await sent.promise;
  for (let step = 0; step < 600; step++) {
    await turn();
    t.mock.timers.tick(10);
  }
  return [outcome(await reply), times.replied, times.givenUp];
}

const cases = {
  "a grant waits for its record until half of the page's timeout": [100, 12_000, ["granted", 900, 900]],
  "a grant waits for its record for at most 2.5 s": [0, 60_000, ["granted", 2_500, 2_500]],
  "a grant still waits for its record after a slow authorize": [1_100, 12_000, ["granted", 240, 500]],
};
for (const [title, [login, ttl, expected]] of Object.entries(cases)) {
  test(title, async (t) => assert.deepEqual(await whileBlocked(t, login, (app) => app.acquire(null, ttl)), expected));
}

for (const login of [0, 3_000]) {
  test(`a release waits 500 ms for the erasure, after an authorize of ${login} ms`, async (t) => {
    assert.deepEqual(await whileBlocked(t, login, (app) => app.release(null)), ["gone", 500, 500]);
  });
}
