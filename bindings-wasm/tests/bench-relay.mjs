// A relay that delays requests, for a benchmark to fork: node bench-relay.mjs HOST PORT DELAY_MS. It sends its own port
// to its parent, and ends with it.
import { once } from "node:events";
import { connect, createServer } from "node:net";
import process from "node:process";

const [host, port, delay] = process.argv.slice(2);

/** The longest time for which no socket is read, in ms. */
const MAX_NAP = 0.1;

/** The requests that are on their way, oldest first. */
const delayed = [];
const neverChanged = new Int32Array(new SharedArrayBuffer(4));

/** Timers count whole milliseconds, so this sleeps between turns of the event loop instead. */
function forwardDue() {
  const left = delayed[0].due - performance.now();
  if (left > 0) Atomics.wait(neverChanged, 0, 0, Math.min(left, MAX_NAP));

  while (delayed[0]?.due <= performance.now()) {
    const { server, data } = delayed.shift();
    server.write(data);
  }
  if (delayed.length > 0) setImmediate(forwardDue);
}

const relay = createServer({ noDelay: true }, (client) => {
  const server = connect({ host, port: Number(port), noDelay: true });
  client.on("data", (data) => {
    if (delayed.length === 0) setImmediate(forwardDue);
    delayed.push({ server, data, due: performance.now() + Number(delay) });
  });
  server.pipe(client);
  client.on("close", () => server.destroy());
  for (const socket of [client, server]) socket.on("error", () => client.destroy());
});

await once(relay.listen(0, "127.0.0.1"), "listening");
process.on("disconnect", () => process.exit());
process.send(relay.address().port);
