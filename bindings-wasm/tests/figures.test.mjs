// The manual's drawings in docs/figures, as Chromium lays them out.
import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { after, before, test } from "node:test";

import { launch } from "./chromium.mjs";

const limit = { timeout: 60_000 };
const folder = new URL("../../docs/figures/", import.meta.url);
let browser;
before(async () => (browser = await launch()), limit);
after(() => browser?.close());

/** Runs in the drawing. Returns a sentence for each fault. */
function findFaults() {
  const malformed = document.querySelector("parsererror");
  if (malformed) return [malformed.textContent];

  const faults = [];
  const frame = document.documentElement.getBoundingClientRect();
  const paper = document.querySelector("rect");
  const { width, height } = paper.getBoundingClientRect();
  const isWhite = getComputedStyle(paper).fill === "rgb(255, 255, 255)";
  if (!isWhite || width < frame.width - 1 || height < frame.height - 1) faults.push("no white background covers it");

  const labels = Array.from(document.querySelectorAll("text"), (text) => ({
    text: text.textContent,
    box: text.getBoundingClientRect(),
  }));
  // A label's box includes blank space above and below its letters, which is larger in some fonts.
  const blankPixels = 4;
  const overlap = (a, b) =>
    a.left < b.right && b.left < a.right && a.top + blankPixels < b.bottom && b.top + blankPixels < a.bottom;
  for (const [index, { text, box }] of labels.entries()) {
    const fits =
      box.left >= frame.left && box.right <= frame.right && box.top >= frame.top && box.bottom <= frame.bottom;
    if (!fits) faults.push(`"${text}" is clipped`);
    for (const other of labels.slice(index + 1)) {
      if (overlap(box, other.box)) faults.push(`"${text}" overlaps "${other.text}"`);
    }
  }
  return faults;
}

for (const file of readdirSync(folder).filter((name) => name.endsWith(".svg"))) {
  test(`${file} has its own background, and no label is clipped or overlaps another`, limit, async () => {
    const page = await browser.open(new URL(file, folder).href);
    assert.deepEqual(await page.call(`(${findFaults})`), []);
    await page.close();
  });
}

test("actions.svg names exactly the actions of the C header", () => {
  const header = readFileSync(new URL("../../bindings-c/include/tenure.h", import.meta.url), "utf8");
  const declared = new Set(header.match(/(?<=TENURE_ACTION_)[A-Z_]+(?= = )/g));
  const drawn = new Set(readFileSync(new URL("actions.svg", folder), "utf8").match(/\b[A-Z]{4,}\b/g));
  // The legend's word for any of them.
  drawn.delete("ACTION");
  assert.deepEqual(drawn, declared);
});
