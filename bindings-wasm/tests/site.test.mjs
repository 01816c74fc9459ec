// The page, opened as a file: what a reader sees in each run, and after the change that fixes it.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { env } from "node:process";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";

import { launch } from "./chromium.mjs";

const limit = { timeout: 60_000 };
let browser;
before(async () => (browser = await launch()), limit);
after(() => browser?.close());

/** Runs in the page. Presses "Next" up to the last step, `rounds` times, and returns the last round. */
function tour(rounds) {
  const byId = (id) => document.getElementById(id);
  const texts = (selector) => [...document.querySelectorAll(selector)].map((element) => element.textContent);
  let steps;
  for (let round = 0; round < rounds; round++) {
    if (round > 0) byId("next").click();
    steps = [byId("title").textContent];
    while (!byId("guide").className) {
      byId("next").click();
      steps.push(byId("title").textContent);
    }
  }
  const links = [...document.querySelectorAll("header p a, footer a")].map((link) => link.getAttribute("href"));
  return { steps: steps.join("\n"), labels: texts("svg .label"), damage: texts("svg .damaging"), links };
}

async function see(query, rounds = 1) {
  const page = await browser.open(`${pathToFileURL(env.TENURE_SITE)}?${query}`);
  const seen = await page.call(`(${tour})`, rounds);
  await page.close();
  return seen;
}

const rejected = /rejects the stale write[^]*Nothing is lost$/;
for (const [preset, story, fixed] of [
  ["pause", /A freezes[^]*A's lease expires\nB gets the lock, with token 2\nB deposits 100/, rejected],
  ["clock", /A is cut off[^]*A's lease expires\nB gets the lock, with token 2/, rejected],
  ["install", /B gets the lock, with token 2\nA stale write is accepted\nA deposit is overwritten/, rejected],
  ["redlock", /restarts empty[^]*B gets the lock, with token 1/, /restarts empty(?![^]*B gets)[^]*Nothing is lost$/],
]) {
  test(`the run "${preset}" loses a deposit until it is fixed`, limit, async () => {
    const broken = await see(`preset=${preset}`);
    assert.match(broken.steps, story);
    assert.match(broken.steps, /A deposit is overwritten[^]*\d+ is lost$/);
    assert.match(broken.damage[0], /\d+ lost/);
    const { steps, damage } = await see(`preset=${preset}`, 2);
    assert.match(steps, fixed);
    assert.deepEqual(damage, []);
  });
}

test("a lost reply costs nothing", limit, async () => {
  const { steps } = await see("preset=reply");
  assert.match(steps, /The reply is lost\nA gets the lock, with token 1[^]*Nothing is lost$/);
});

test("the page opens on its first step, shows tokens on writes, and its links exist", limit, async () => {
  const { steps, labels, links } = await see("");
  assert.match(steps, /^Two clients, one balance\n/);
  for (const label of ["lock?", "renew", "token 1", "write 10 #1", "write 110 #2"])
    assert.ok(labels.includes(label), label);
  assert.ok(links.length > 0);
  for (const link of links) assert.ok(existsSync(new URL(link, import.meta.url)), link);
});

/** Runs in the page. Returns the diagram's labels at first, after "Next", and after "Back". */
function labelsAroundFirstStep() {
  const labels = () => [...document.querySelectorAll("svg .label")].map((label) => label.textContent);
  const opening = labels();
  document.getElementById("next").click();
  const second = labels();
  document.getElementById("back").click();
  return { opening, second, back: labels() };
}

test("the page opens on the whole run, which its steps then draw from the start", limit, async () => {
  const page = await browser.open(pathToFileURL(env.TENURE_SITE).href);
  const { opening, second, back } = await page.call(`(${labelsAroundFirstStep})`);
  await page.close();

  for (const label of ["token 1", "write 110 #2", "write 20 #1"]) assert.ok(opening.includes(label), label);
  assert.deepEqual(second, ["lock?", "token 1"]);
  assert.deepEqual(back, opening);
});

test("a link opens the run at a step or an instant", limit, async () => {
  assert.match((await see("step=2")).steps, /^A gets the lock/);
  assert.match((await see("at=10")).steps, /^A freezes/);
});
