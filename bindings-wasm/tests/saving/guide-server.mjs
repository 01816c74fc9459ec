// The server of docs/guide/editing.md on a real PostgreSQL, with the guide's page or another script in front of it.
import { once } from "node:events";
import { env } from "node:process";
import { after } from "node:test";

import { serve } from "@hono/node-server";
import { build } from "esbuild";
import pg from "pg";

import { examples } from "../downloads.mjs";
import { startPostgres } from "../servers.mjs";

const [PAGE, HTML] = examples("Alice is editing this document");
const [CONFLICT_SCRIPT, CONFLICT_HTML] = examples("Conflicts");
const [SCHEMA, SERVER] = examples("The server");

/** The user is Alice, unless a header names another. A guest may only view. */
const LOGIN = `export function authorize({ headers }, name, observing) {
  const id = headers.get("User") ?? "alice";
  if (!name.startsWith("lock:doc:") || (id === "guest" && !observing)) return null;
  return { id, value: id[0].toUpperCase() + id.slice(1) };
}`;

const database = await startPostgres();
const admin = new pg.Pool({ connectionString: database.url, allowExitOnIdle: true }).on("error", () => {});
after(() => admin.end());
let started = 0;

const toModuleUrl = (code) => `data:text/javascript,${encodeURIComponent(code)}`;

/** Runs the guide's server in a new database. Only its imports are rewritten, since it is in no file. */
async function importServer() {
  const name = `guide_${++started}`;
  await admin.query(`CREATE DATABASE ${name}`);

  const resolve = (specifier) => (specifier === "./login.js" ? toModuleUrl(LOGIN) : import.meta.resolve(specifier));
  const code = SERVER.replaceAll(/from "(.*)"/g, (_, specifier) => `from "${resolve(specifier)}"`);
  env.DATABASE_URL = database.url.replace(/postgres$/, name);
  const server = await import(toModuleUrl(`${code} // ${name}`));
  await server.pool.query(SCHEMA);
  return server;
}

// Each import reads DATABASE_URL, so they run one at a time.
let lastImport = Promise.resolve();

/**
 * Returns the site. Its `gate(request)`, if set, is awaited when a save has arrived whole, before the guide's route runs.
 * `saves` lists those requests, each with its `status` once it is answered. `lockReplies` lists the kinds of the lock
 * endpoint's replies.
 */
export async function startGuide(t, script = PAGE + CONFLICT_SCRIPT) {
  lastImport = lastImport.then(importServer);
  const { app, pool } = await lastImport;
  const stdin = { contents: script, resolveDir: import.meta.dirname };
  const { outputFiles } = await build({ stdin, bundle: true, format: "esm", write: false });

  const site = {
    saves: [],
    lockReplies: [],
    gate: undefined,
    pool,
    stored: async () => (await pool.query("SELECT body FROM documents WHERE id = '1'")).rows[0].body,
  };

  async function answerLocks(request) {
    const response = await app.fetch(request);
    const { kind } = await response.clone().json();
    site.lockReplies.push(kind);
    return response;
  }

  async function answer(request) {
    const { pathname } = new URL(request.url);
    const file = (text, type) => new Response(text, { headers: { "Content-Type": type } });
    if (pathname === "/app.js") return file(outputFiles[0].text, "text/javascript");
    if (pathname === "/") return file(`<!doctype html>${HTML}${CONFLICT_HTML}<a href="/away">Away</a>`, "text/html");
    if (pathname === "/away") return file("Away", "text/html");
    if (pathname === "/locks") return answerLocks(request);
    if (!pathname.startsWith("/docs/")) return app.fetch(request);

    const body = await request.text();
    const sent = JSON.parse(body);
    if (sent.number) {
      site.saves.push(sent);
      await site.gate?.(sent);
    }
    const response = await app.fetch(new Request(request.url, { method: "POST", headers: request.headers, body }));
    sent.status = response.status;
    return response;
  }

  const server = serve({ fetch: answer, hostname: "127.0.0.1", port: 0, overrideGlobalObjects: false });
  await once(server, "listening");
  t.after(() => {
    server.close().closeAllConnections();
    return pool.end();
  });
  site.url = `http://127.0.0.1:${server.address().port}`;
  return site;
}
