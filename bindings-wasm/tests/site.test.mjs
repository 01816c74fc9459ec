// The page, opened as a file: what a reader sees in each run, and after the change that fixes it.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { env } from "node:process";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";

import { until } from "./behaviour/helpers.mjs";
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

/** Opens the page on a screen of this size, and returns the result of `script`, which runs there. */
async function inPage(query, script, { width = 1280, height = 800 } = {}) {
  const page = await browser.open("about:blank");
  await page.send("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor: 1, mobile: width < 500 });
  await page.send("Page.navigate", { url: `${pathToFileURL(env.TENURE_SITE)}?${query}` });
  await until(() => page.call('(() => location.protocol === "file:")').catch(() => false));
  const seen = await page.call(`(${script})`);
  await page.close();
  return seen;
}

/** Runs in the page. Returns the label of the last step's button, and the text of the step that it leads to. */
function afterRemedy() {
  document.getElementById("end").click();
  const label = document.getElementById("next").textContent;
  document.getElementById("next").click();
  return `${label}: ${document.getElementById("text").textContent}`;
}

for (const [query, expected] of [
  ["preset=pause", /with fencing: .* In this run, A freezes for 15.5 s\. Fencing is on: /],
  ["preset=clock", /with fencing: .* cut off .* clock runs at 2.5 times the true rate\. Fencing is on: /],
  ["preset=redlock", /abstaining: .* In this run, one of three servers restarts empty and abstains\. Fencing is on: /],
  ["preset=install", /token first: .* Fencing is on: .* registers its token before it reads\.$/],
  ["preset=reply&pause=15.5", /with fencing: .* reply is lost and A freezes for 15.5 s\. Fencing is on: /],
]) {
  test(`"${query}" offers a remedy, and its first step then describes the new run`, limit, async () => {
    assert.match(await inPage(query, afterRemedy), expected);
  });
}

/** Runs in the page. Returns what a reader sees for each length of the freeze. */
function everyFreeze() {
  const byId = (id) => document.getElementById(id);
  const runs = [];
  for (let pause = 0.5; pause <= 25; pause += 0.5) {
    byId("pause").value = pause;
    byId("pause").dispatchEvent(new Event("input", { bubbles: true }));
    const verdict = `${byId("title").textContent}: ${byId("text").textContent}`;
    const button = byId("next").textContent;
    const titles = [];
    while (!byId("back").disabled) {
      titles.push(byId("title").textContent);
      byId("back").click();
    }
    runs.push({ pause, verdict, button, titles });
  }
  return runs;
}

test("the verdict agrees with the steps, and a long freeze does not outlast the run", limit, async () => {
  const runs = await inPage("preset=pause", everyFreeze);
  for (const { pause, verdict, button, titles } of runs) {
    const isLost = !verdict.startsWith("Nothing is lost");
    assert.equal(isLost, titles.includes("A deposit is overwritten"), verdict);
    assert.equal(isLost, button === "Run it again with fencing", verdict);
    if (pause >= 15.5) assert.ok(isLost, `nothing is lost after ${pause} s`);
    if (!isLost) assert.equal(/stale write was accepted/.test(verdict), titles.includes("A stale write is accepted"));
  }
  assert.match(runs.find(({ pause }) => pause === 12).verdict, /stale write was accepted.* luck/);
});

test("with fencing, the write after the latest and longest freeze is rejected", limit, async () => {
  assert.match((await see("fence=true&pauseAt=25&pause=25")).steps, rejected);
});

/** Runs in the page. Returns the ID of the focused element after each press of a button that then goes away. */
function focusAfterPresses() {
  const press = (id) => {
    document.getElementById(id).focus();
    document.getElementById(id).click();
    return document.activeElement.id;
  };
  return [press("back"), press("end")];
}

test("the keyboard's focus moves to Next from a button that goes away", limit, async () => {
  assert.deepEqual(await inPage("step=2", focusAfterPresses), ["next", "next"]);
});

/** Runs in the page. Returns what is hidden on the first screen, and after a change of each control. */
function hiddenParts() {
  const byId = (id) => document.getElementById(id);
  const isShown = (element, depth = element.getBoundingClientRect().height / 2) => {
    const { left, width, top } = element.getBoundingClientRect();
    return element.contains(document.elementFromPoint(left + width / 2, top + depth));
  };

  const hidden = [];
  if (document.documentElement.scrollWidth > 320) hidden.push("the right edge");
  if (!isShown(byId("diagram"), 80)) hidden.push("the diagram");
  if (!isShown(byId("next"))) hidden.push("Next");

  for (const control of document.querySelectorAll("label:not([hidden]) input")) {
    control.scrollIntoView();
    const { top } = control.getBoundingClientRect();
    control.value = control.max;
    control.click();
    control.dispatchEvent(new Event("input", { bubbles: true }));
    if (!isShown(control) || Math.abs(control.getBoundingClientRect().top - top) > 1) hidden.push(control.id);
    if (!isShown(byId("title"))) hidden.push(`the result of ${control.id}`);
  }
  return hidden;
}

for (const preset of ["pause", "reply", "clock", "redlock", "install"]) {
  test(`a small phone shows the diagram and Next of "${preset}", and each control's result`, limit, async () => {
    assert.deepEqual(await inPage(`preset=${preset}`, hiddenParts, { width: 320, height: 568 }), []);
  });
}
