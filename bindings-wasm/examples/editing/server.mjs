// Everything is in memory here. docs/guide/editing.md has the same route on PostgreSQL.
import { readFile } from "node:fs/promises";

import { serve } from "@hono/node-server";
import { build } from "esbuild";
import { Hono } from "hono";
import { Fence, LeaseLostError, OutOfOrderError, StaleTokenError, memory } from "tenure/memory";
import { lockEndpoint } from "tenure/server";

const docs = new Map([
  ["1", { title: "Newsletter", text: "Dear team,", fence: new Fence() }],
  ["2", { title: "Release notes", text: "New this month:", fence: new Fence() }],
  ["3", { title: "Meeting agenda", text: "1. Welcome", fence: new Fence() }],
]);
const lockOf = (id) => `lock:doc:${id}`;
const names = new Set(Array.from(docs.keys(), lockOf));

function authorize(request, name) {
  const user = request.headers.get("X-User"); // anyone can send this: read your own session instead
  if (!names.has(name) || !["Alice", "Bob"].includes(user)) return null;
  return { id: user, value: user }; // pages see only `value`
}

// Only documents can be taken over, because every write to one is verified and fenced.
const locks = lockEndpoint(memory(), { authorize, allowTakeOver: (_user, _holder, name) => names.has(name) });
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
app.get("/docs", (c) => c.json(Object.fromEntries(Array.from(docs, ([id, { title }]) => [id, title]))));
app.post("/docs/:id", async (c) => {
  const doc = docs.get(c.req.param("id"));
  const name = lockOf(c.req.param("id"));
  const { proof, number, value, last } = await c.req.json();

  const user = authorize(c.req.raw, name);
  if (!user) return c.body(null, 403);
  if (proof === undefined && value === undefined) return c.json(doc.text);

  try {
    const token = await locks.verify(user, name, proof);
    if (value === undefined) {
      doc.fence.install(token);
      return c.json(doc.text);
    }

    // The token orders turns, and the number the saves of one turn. Nothing may be awaited before the write.
    doc.fence.admit(token, BigInt(number));
    doc.text = String(value);
    return c.body(null, 204);
  } catch (error) {
    const isTooLate = [LeaseLostError, StaleTokenError, OutOfOrderError].some((kind) => error instanceof kind);
    if (isTooLate) return c.body(null, 409);
    throw error;
  } finally {
    if (last) await locks.release(user, name, proof);
  }
});

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  console.log(`Open http://127.0.0.1:${port}/?user=Alice and http://127.0.0.1:${port}/?user=Bob`);
});
