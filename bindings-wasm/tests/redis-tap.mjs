// A TCP proxy that records what a Redis server sends, and lets the other connections overtake a subscriber's commands.
import { once } from "node:events";
import { connect, createServer } from "node:net";

import { sleep } from "./behaviour/helpers.mjs";

/** The longest delay of a subscriber's command, in ms. */
const MAX_DELAY = 5;

/** Leads to `port` until the test `t` ends. `received` is all that the server has sent to subscribers. */
export async function tapOn(t, port) {
  const sockets = [];
  const proxy = createServer({ noDelay: true }, (client) => {
    const server = connect({ port, host: "127.0.0.1", noDelay: true });
    for (const socket of [client, server]) sockets.push(socket.on("error", () => {}));

    let isSubscriber = false;
    let written = Promise.resolve();
    client.on("data", (data) => {
      isSubscriber ||= /subscribe/i.test(data);
      const delay = isSubscriber && sleep(Math.random() * MAX_DELAY);
      written = Promise.all([written, delay]).then(() => server.write(data));
    });
    client.on("close", () => server.destroy());
    server.on("data", (data) => {
      if (isSubscriber) tap.received += data;
    });
    server.pipe(client);
  });

  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => {
    proxy.close();
    for (const socket of sockets) socket.destroy();
  });
  const tap = { url: `redis://127.0.0.1:${proxy.address().port}`, received: "" };
  return tap;
}
