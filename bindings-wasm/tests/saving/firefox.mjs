// Debian's Firefox through Marionette, its own protocol, with the functions of a tab of tabs.mjs.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process, { env } from "node:process";

import { until } from "../behaviour/helpers.mjs";

const SWITCHED_OFF = [
  "app.normandy.enabled",
  "app.update.enabled",
  "datareporting.healthreport.uploadEnabled",
  "datareporting.policy.dataSubmissionEnabled",
  "dom.push.connection.enabled",
  "network.captive-portal-service.enabled",
  "network.connectivity-service.enabled",
  "network.proxy.allow_bypass",
  "network.proxy.failover_direct",
  "toolkit.telemetry.enabled",
];

/** Requests to any host but 127.0.0.1 go to `proxyPort`, and end there. */
function preferences(proxyPort) {
  const values = {
    ...Object.fromEntries(SWITCHED_OFF.map((name) => [name, false])),
    "marionette.port": 0,
    "network.dns.disablePrefetch": true,
    "network.proxy.type": 1,
    "network.proxy.http": "127.0.0.1",
    "network.proxy.http_port": proxyPort,
    "network.proxy.ssl": "127.0.0.1",
    "network.proxy.ssl_port": proxyPort,
    "network.trr.mode": 5,
  };
  const lines = Object.entries(values).map(([name, value]) => `user_pref("${name}", ${JSON.stringify(value)});\n`);
  return lines.join("");
}

/** Returns a function that sends a command. Each message is its length in bytes, a colon and JSON. */
async function marionette(port) {
  const socket = connect(port, "127.0.0.1");
  const pending = new Map();
  let last = 0;
  let received = Buffer.alloc(0);

  function takeMessage() {
    const colon = received.indexOf(":");
    const end = colon + 1 + Number(received.subarray(0, colon));
    if (colon < 0 || received.length < end) return undefined;

    const message = JSON.parse(received.subarray(colon + 1, end));
    received = received.subarray(end);
    return message;
  }

  // The first message is a greeting.
  const greeted = once(socket, "data");
  socket.on("data", (bytes) => {
    received = Buffer.concat([received, bytes]);
    for (let message = takeMessage(); message; message = takeMessage()) {
      if (!Array.isArray(message)) continue;
      const [, id, error, result] = message;
      if (error) pending.get(id).reject(new Error(error.message));
      else pending.get(id).resolve(result);
      pending.delete(id);
    }
  });
  socket.on("error", (error) => pending.forEach(({ reject }) => reject(error)));
  await greeted;

  return (command, parameters = {}) => {
    const text = JSON.stringify([0, ++last, `WebDriver:${command}`, parameters]);
    socket.write(`${Buffer.byteLength(text)}:${text}`);
    return new Promise((resolve, reject) => pending.set(last, { resolve, reject }));
  };
}

/** Opens `url` in a Firefox of its own, which ends with the test. */
export async function open(t, url) {
  const proxy = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  t.after(() => proxy.close());

  const profile = await mkdtemp(join(tmpdir(), "tenure-firefox-"));
  await writeFile(join(profile, "user.js"), preferences(proxy.address().port));
  const flags = ["--headless", "--no-remote", "--marionette", "--profile", profile];
  const options = { detached: true, stdio: "ignore", env: { ...env, HOME: profile } };
  const child = spawn(env.FIREFOX ?? "firefox-esr", flags, options);
  await once(child, "spawn");

  const exited = once(child, "exit");
  const signalAll = (signal) => process.kill(-child.pid, signal);
  t.after(async () => {
    signalAll("SIGKILL");
    await exited;
    await rm(profile, { recursive: true, force: true, maxRetries: 5 });
  });

  const readPort = () => readFile(join(profile, "MarionetteActivePort"), "utf8").then(Number, () => 0);
  await until(readPort, 120);
  const send = await marionette(await readPort());
  await send("NewSession");
  await send("Navigate", { url });
  const { value: handle } = await send("GetWindowHandle");

  return {
    async call(code) {
      const { value } = await send("ExecuteScript", { script: `return (${code})()`, args: [] });
      return value;
    },
    async hide() {
      const other = await send("NewWindow", { type: "tab", focus: true });
      await send("SwitchToWindow", { handle: other.handle, focus: true });
      await send("SwitchToWindow", { handle, focus: false });
    },
    /** Firefox cannot be told to freeze one tab, so all its processes stop. */
    freeze: () => signalAll("SIGSTOP"),
    async resume() {
      signalAll("SIGCONT");
      await send("SwitchToWindow", { handle, focus: true });
    },
    async screenshot() {
      const { value } = await send("TakeScreenshot", { full: false });
      return value;
    },
  };
}
