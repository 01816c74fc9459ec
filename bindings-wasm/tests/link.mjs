// A TCP proxy that stands for a network on which connects hang and connections go silent.
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** Leads to `port` until the test `t` ends. While `holding` is set, new connections wait in `held`. */
export async function linkTo(t, port) {
  const sockets = [];
  const track = (socket) => (sockets.push(socket.on("error", () => {})), socket);
  const forward = (client) => client.pipe(track(connect(port, "127.0.0.1"))).pipe(client);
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
