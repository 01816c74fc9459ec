// Serves the page, the lock endpoint and the document.
import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Hono } from "hono";
import { Fence, LeaseLostError, StaleTokenError, memory, redis } from "tenure";
import { lockEndpoint } from "tenure/server";

const { PORT = 3000, REDIS_URL } = process.env;
const NAME = "lock:doc:1";

// Every visitor is the same user here. Return the ID from your own session instead.
const authorize = (request, name) => (name === NAME ? "visitor" : null);
const locks = lockEndpoint(REDIS_URL ? redis(REDIS_URL) : memory(), { authorize });
const doc = { text: "Dear team,", fence: new Fence() };

const app = new Hono();
app.on("GET", ["/", "/pkg/*"], serveStatic({ root: import.meta.dirname }));
app.post("/locks", (c) => locks(c.req.raw));
app.on("POST", ["/load", "/save"], async (c) => {
  const text = await c.req.text();
  try {
    doc.fence.admit(await locks.verify(authorize(c.req.raw, NAME), NAME, c.req.header("Lock-Proof")));
  } catch (error) {
    if (!(error instanceof LeaseLostError || error instanceof StaleTokenError)) throw error;
    return c.text("you are no longer the editor", 409);
  }
  if (c.req.path === "/save") doc.text = text; // in the same step as the fence's check
  return c.text(doc.text);
});

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(PORT) }, ({ port }) => {
  console.log(`Open http://127.0.0.1:${port}/ in two tabs`);
});
