// A TCP proxy in front of PostgreSQL that ends a connection around a commit, as a network or a pooler can.
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** The server's message that confirms a commit. */
const COMMITTED = Buffer.from("C\0\0\0\vCOMMIT\0");

/** How Supavisor reports that it has lost its backend. */
const FATAL = errorResponse("SFATAL\0VFATAL\0CXX000\0Mthe connection to the database was lost\0\0");

/**
 * Leads to `port`. Set `fault` to end the connection of the next commit:
 *
 * - `"before"`: the server does not get the commit.
 * - `"after"`: the client does not get the confirmation.
 * - `"fatal"`: the client gets a fatal error instead of the confirmation.
 */
export async function startStandIn(port) {
  const sockets = new Set();
  const server = createServer({ noDelay: true }, (client) => {
    const backend = connect({ port, host: "127.0.0.1", noDelay: true });
    for (const socket of [client, backend]) {
      sockets.add(socket);
      socket.on("error", () => {});
    }
    client.on("close", () => backend.destroy());
    backend.on("close", () => client.end());

    client.on("data", (data) => {
      if (standIn.fault === "before" && /\bcommit\b/i.test(data)) {
        standIn.fault = undefined;
        client.destroy();
      } else {
        backend.write(data);
      }
    });
    backend.on("data", (data) => {
      if (standIn.fault && data.includes(COMMITTED)) {
        if (standIn.fault === "fatal") client.write(FATAL);
        standIn.fault = undefined;
        backend.destroy();
      } else {
        client.write(data);
      }
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");

  const standIn = {
    url: `postgres://postgres@127.0.0.1:${server.address().port}/postgres`,
    fault: undefined,
    stop() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
  return standIn;
}

function errorResponse(fields) {
  const message = Buffer.from(`E\0\0\0\0${fields}`);
  message.writeUInt32BE(message.length - 1, 1);
  return message;
}
