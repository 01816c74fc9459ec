// A TCP proxy that stands for a network on which connects hang and connections go silent.
import { once } from "node:events";
import { connect, createServer } from "node:net";

/**
 * Leads to `port` until the test `t` ends. While `holding` is set, new connections wait in `held`. `delay` is added
 * in each direction, in ms.
 */
export async function linkTo(t, port, delay = 0) {
  const sockets = [];
  const track = (socket) => (sockets.push(socket.on("error", () => {})), socket);
  const forward = (client) => {
    const server = track(connect(port, "127.0.0.1"));
    if (delay === 0) return client.pipe(server).pipe(client);
    passLate(client, server, delay);
    passLate(server, client, delay);
  };
  const server = createServer({ allowHalfOpen: true }, (client) => {
    if (link.holding) link.held.push(track(client));
    else forward(track(client));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => (server.close(), link.disconnect()));
  const link = {
    port: server.address().port,
    host: `127.0.0.1:${server.address().port}`,
    holding: false,
    held: [],
    resume() {
      link.holding = false;
      link.held.splice(0).forEach(forward);
    },
    disconnect: () => sockets.forEach((socket) => socket.destroy()),
    /** The open connections pass nothing on any more. New ones work. */
    forget: () => sockets.forEach((socket) => socket.unpipe()),
  };
  return link;
}

function passLate(from, to, delay) {
  from.setNoDelay(true);
  from.on("data", (data) => setTimeout(() => to.write(data), delay));
  from.on("end", () => setTimeout(() => to.end(), delay));
}
