// In production, use redis(), postgres() or durableObject(), and store each fence with its document.
import { readFile } from "node:fs/promises";

import { serve } from "@hono/node-server";
import { build } from "esbuild";
import { Hono } from "hono";
import { Fence, LeaseLostError, StaleTokenError, memory } from "tenure/memory";
import { lockEndpoint } from "tenure/server";

// The page's drafts outlast a restart of this server, so versions must not start again.
const version = Date.now();
const docs = {
  1: { title: "Newsletter", text: "Dear team,", version },
  2: { title: "Release notes", text: "New this month:", version },
  3: { title: "Meeting agenda", text: "1. Welcome", version },
};
const fences = new Map(Object.keys(docs).map((id) => [`lock:doc:${id}`, new Fence()]));
const sequences = new Map(); // the number of each document's last save in the current turn

function authorize(request, name) {
  const user = request.headers.get("X-User"); // anyone can send this: read your own session instead
  if (!fences.has(name) || !["Alice", "Bob"].includes(user)) return null;
  return { id: user, value: user }; // pages see only `value`
}

// Only documents can be taken over, because every write to one is verified and fenced.
const locks = lockEndpoint(memory(), { authorize, allowTakeOver: (_user, _holder, name) => fences.has(name) });
const html = await readFile(`${import.meta.dirname}/index.html`, "utf8");
const page = await build({
  entryPoints: [`${import.meta.dirname}/page.js`],
  bundle: true,
  format: "esm",
  write: false,
});

const app = new Hono();
app.get("/", (c) => c.html(html));
app.get("/page.js", (c) => c.body(page.outputFiles[0].text, 200, { "Content-Type": "text/javascript" }));
app.all("/locks", (c) => locks(c.req.raw));
app.get("/docs", (c) => c.json(docs));
// Without `text`, this is the load: it raises the fence, and then reads.
app.post("/docs/:id", async (c) => {
  const [{ id }, { proof, text, sequence }] = [c.req.param(), await c.req.json()];
  const name = `lock:doc:${id}`;
  try {
    const token = await locks.verify(authorize(c.req.raw, name), name, proof);
    fences.get(name).admit(token);
  } catch (error) {
    if (!(error instanceof LeaseLostError || error instanceof StaleTokenError)) throw error;
    return c.text("you are no longer the editor", 409);
  }
  // In the same step as the fence's check. The fence orders turns, and `sequence` the saves of one turn.
  if (sequence <= sequences.get(id)) return c.json(docs[id]);
  sequences.set(id, sequence ?? 0);
  if (typeof text === "string") docs[id] = { ...docs[id], text, version: docs[id].version + 1 };
  return c.json(docs[id]);
});

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  console.log(`Open http://127.0.0.1:${port}/?user=Alice and http://127.0.0.1:${port}/?user=Bob`);
});
