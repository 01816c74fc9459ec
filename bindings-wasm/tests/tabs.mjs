// Serves pages, and opens them in one Chromium that lasts for the test file.
import { once } from "node:events";
import { createServer } from "node:http";
import { after } from "node:test";

import { build } from "esbuild";

import { until } from "./behaviour/helpers.mjs";
import { launch } from "./chromium.mjs";

const browser = await launch();
after(() => browser.close());

export async function listen(t, handler) {
  const listener = createServer(handler).listen(0, "127.0.0.1");
  await once(listener, "listening");
  t.after(() => listener.close().closeAllConnections());
  return `http://127.0.0.1:${listener.address().port}`;
}

/** Serves a page that runs `contents`. `/?USER` logs in, and `onPost` gets every POST. */
export async function site(t, contents, onPost) {
  const stdin = { contents, resolveDir: import.meta.dirname };
  const { outputFiles } = await build({ stdin, bundle: true, format: "esm", write: false });
  return listen(t, (req, res) => {
    if (req.method === "POST") return onPost(req, res);
    if (req.url === "/app.js") return res.setHeader("Content-Type", "text/javascript").end(outputFiles[0].text);
    if (req.url.startsWith("/?")) res.setHeader("Set-Cookie", `user=${req.url.slice(2)}`);
    res.setHeader("Content-Type", "text/html").end('<main></main><script type="module" src="/app.js"></script>');
  });
}

/** Opens a tab in a browser profile of its own. */
export async function open(t, url) {
  const context = await browser.newContext();
  const tab = await browser.open(url, context);
  t.after(() => tab.close().catch(() => {}));
  // A call fails while the page is replaced.
  const poll = (name) => tab.call(name).catch(String);
  return {
    ...tab,
    reaches: (state) => until(async () => (await poll("state")) === state, 90),
    shows: (text) => until(async () => (await poll("(() => document.body.innerText)")).includes(text), 90),
    hide: () => browser.open("about:blank", context),
    async freeze() {
      await this.hide();
      await tab.send("Page.setWebLifecycleState", { state: "frozen" });
    },
    async resume() {
      await tab.send("Page.setWebLifecycleState", { state: "active" });
      await tab.send("Page.bringToFront");
    },
  };
}
