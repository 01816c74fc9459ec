import { serve } from "@hono/node-server";
import { build } from "esbuild";
import { Hono } from "hono";
import { Fence, LeaseLostError, StaleTokenError, memory } from "tenure/memory";
import { lockEndpoint } from "tenure/server";

async function authorize(request, name) {
  const user = request.headers.get("X-User"); // anyone can send this: read your own session instead
  if (name !== "lock:doc:1" || !["Alice", "Bob"].includes(user)) return null;
  return { id: user, value: user }; // observers see `value`, whatever the page publishes
}

const locks = lockEndpoint(memory(), { authorize });
const doc = { text: "Dear team,", fence: new Fence() };
const page = await build({
  entryPoints: [`${import.meta.dirname}/page.js`],
  bundle: true,
  format: "esm",
  write: false,
});
const html = `<!doctype html><title>Document</title><body style="font: 1rem system-ui; margin: 2rem">
  <h2>Connecting…</h2><textarea placeholder="The text loads on your turn." rows="8" cols="50" readonly></textarea>
  <p><button disabled>Save</button> <output></output></p><script type="module" src="/page.js"></script>`;

const app = new Hono();
app.get("/", (c) => c.html(html));
app.get("/page.js", (c) => c.body(page.outputFiles[0].text, 200, { "Content-Type": "text/javascript" }));
app.post("/locks", (c) => locks(c.req.raw));
app.post("/doc", async (c) => {
  const { proof, text } = await c.req.json();
  try {
    doc.fence.admit(await locks.verify(await authorize(c.req.raw, "lock:doc:1"), "lock:doc:1", proof));
  } catch (error) {
    if (!(error instanceof LeaseLostError || error instanceof StaleTokenError)) throw error;
    return c.text("you are no longer the editor", 409);
  }
  if (typeof text === "string") doc.text = text; // in the same step as the fence's check
  return c.text(doc.text);
});

serve({ fetch: app.fetch, hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) }, ({ port }) => {
  console.log(`Open http://127.0.0.1:${port}/?Alice and http://127.0.0.1:${port}/?Bob`);
});
