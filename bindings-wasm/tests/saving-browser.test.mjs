// The editing guide in Chromium.
import { describe } from "node:test";

import { guideCases } from "./saving/cases.mjs";
import { open } from "./tabs.mjs";

async function openTab(t, url) {
  const tab = await open(t, url);
  return {
    ...tab,
    freeze: () => tab.send("Page.setWebLifecycleState", { state: "frozen" }),
    screenshot: async () => (await tab.send("Page.captureScreenshot")).data,
  };
}

// The frozen tab waits for its lease to expire, and the other cases run meanwhile.
describe("the editing guide in Chromium", { concurrency: 2 }, () => guideCases(openTab, "chromium"));
