// Chromium through the DevTools protocol. Playwright will not do: it keeps every tab visible, and Chromium freezes
// only hidden ones.
import { spawn } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { env, getuid } from "node:process";

const FLAGS = [
  "--headless",
  "--disable-gpu",
  "--disable-quic",
  "--no-first-run",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
  "--remote-debugging-pipe",
];

export async function launch() {
  const profile = await mkdtemp(join(tmpdir(), "tenure-chromium-"));
  // Its sandbox does not work for root.
  const flags = getuid() === 0 ? [...FLAGS, "--no-sandbox"] : FLAGS;
  const stdio = ["ignore", "ignore", "ignore", "pipe", "pipe"];
  const child = spawn(env.CHROMIUM ?? "chromium", [...flags, `--user-data-dir=${profile}`], { stdio });
  const ended = new Promise((resolve) => child.once("close", resolve));
  const pending = new Map();
  let last = 0;
  let received = "";
  child.stdio[4].setEncoding("utf8").on("data", (text) => {
    const messages = (received + text).split("\0");
    received = messages.pop();
    for (const { id, error, result } of messages.map(JSON.parse)) {
      const { resolve, reject } = pending.get(id) ?? {};
      pending.delete(id);
      if (error) reject?.(new Error(error.message));
      else resolve?.(result);
    }
  });

  function send(method, params = {}, sessionId) {
    const id = ++last;
    child.stdio[3].write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
    return new Promise((resolve, reject) => pending.set(id, { resolve, reject }));
  }

  return {
    /** Returns a context for `open`, which has its own cookies. */
    newContext: () => send("Target.createBrowserContext"),

    /** Opens a tab, which hides the one before it. */
    async open(url, context = {}) {
      const { targetId } = await send("Target.createTarget", { url: "about:blank", ...context });
      const { sessionId } = await send("Target.attachToTarget", { targetId, flatten: true });
      await send("Page.navigate", { url }, sessionId);
      const tab = {
        send: (method, params) => send(method, params, sessionId),
        /** Calls a function of the page, once that has loaded, and gives back what comes of it. */
        async call(name, ...args) {
          const loaded = `new Promise((done) => document.readyState === "complete" ? done() : addEventListener("load", done))`;
          const expression = `${loaded}.then(() => ${name}(...${JSON.stringify(args)}))`;
          const { result, exceptionDetails } = await tab.send("Runtime.evaluate", {
            expression,
            awaitPromise: true,
            returnByValue: true,
          });
          if (exceptionDetails) throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text);
          return result.value;
        },
        close: () => send("Target.closeTarget", { targetId }),
      };
      return tab;
    },

    async close() {
      await send("Browser.close");
      await ended;
      await rm(profile, { recursive: true, force: true });
    },
  };
}
