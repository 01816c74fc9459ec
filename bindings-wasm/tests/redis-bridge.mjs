// Redis over HTTP, as hosted ones offer it: a POST of a command as a JSON array, answered {"result"} or {"error"}.
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";

export const TOKEN = "let me in";

/** Starts a bridge to the Redis at this port, and gives its address back. */
export async function bridge(port) {
  const serve = async (request, response) => {
    response.setHeader("Access-Control-Allow-Origin", "*");
    response.setHeader("Access-Control-Allow-Headers", "*");
    if (request.method === "OPTIONS") return response.end();
    const answer =
      request.headers.authorization === `Bearer ${TOKEN}`
        ? await ask(port, JSON.parse(Buffer.concat(await request.toArray())))
        : { error: "WRONGPASS invalid or missing auth token" };
    response.statusCode = "error" in answer ? 400 : 200;
    response.setHeader("Content-Type", "application/json");
    response.end(JSON.stringify(answer));
  };
  // A client may give up, and a test may stop its Redis, while a request is under way.
  const server = createServer((request, response) => serve(request, response).catch(() => response.destroy()));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  // The process ends when its tests have.
  server.unref();
  return `http://127.0.0.1:${server.address().port}`;
}

/** Sends one command on a connection of its own. */
async function ask(port, words) {
  const socket = connect(port, "127.0.0.1");
  const bulk = (word) => `$${Buffer.byteLength(word)}\r\n${word}\r\n`;
  socket.write(`*${words.length}\r\n${words.map(bulk).join("")}`);
  let received = Buffer.alloc(0);
  for await (const bytes of socket) {
    received = Buffer.concat([received, bytes]);
    const reply = decode(received, 0);
    if (reply) return { [received[0] === 0x2d ? "error" : "result"]: reply.value };
  }
  throw new Error(`an answer that this bridge does not know: ${received}`);
}

/** Decodes the RESP2 value at `start`, or returns `undefined` if it is incomplete. */
function decode(bytes, start) {
  const lineEnd = bytes.indexOf("\r\n", start);
  if (lineEnd < 0) return undefined;
  const [kind, line] = [String.fromCharCode(bytes[start]), bytes.toString("utf8", start + 1, lineEnd)];
  let end = lineEnd + 2;
  if (kind === "$") {
    const stop = end + Number(line);
    return stop + 2 > bytes.length ? undefined : { value: bytes.toString("utf8", end, stop), end: stop + 2 };
  }
  if (kind !== "*") return { value: kind === ":" ? Number(line) : line, end };
  const value = [];
  while (value.length < Number(line)) {
    const item = decode(bytes, end);
    if (!item) return undefined;
    value.push(item.value);
    end = item.end;
  }
  return { value, end };
}
