// Records a page's exchange with the lock endpoint, on the installed package: node record-exchange.mjs FILE
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { argv } from "node:process";
import { text } from "node:stream/consumers";

import { launch } from "./chromium.mjs";
import { bundle } from "./downloads.mjs";
import { exchangeSite } from "./exchange-site.mjs";

/** The other headers describe the browser and the connection. */
const HEADERS = ["content-type", "cookie", "host", "origin", "sec-fetch-site"];

const [site, recorded] = [await exchangeSite(), []];
const { files } = await bundle('import "./pages/exchange.js";', "page");

const withoutIds = (pair) => JSON.stringify(pair)?.replaceAll(/\\"id\\":\\"\w+/g, "");
const isRetry = (pair, previous) => withoutIds(pair) === withoutIds(previous);

async function answer(req, res) {
  if (req.url === "/page.js") return res.setHeader("Content-Type", "text/javascript").end(files[0].text);
  if (req.method === "GET") {
    return res.setHeader("Content-Type", "text/html").end('<script type="module" src="/page.js"></script>');
  }
  const headers = Object.fromEntries(HEADERS.map((name) => [name, req.headers[name]]));
  const request = { url: `http://${headers.host}${req.url}`, method: req.method, headers, body: await text(req) };
  const answered = await site(new Request(request.url, request));
  const body = await answered.text();
  const response = { status: answered.status, headers: Object.fromEntries(answered.headers), body };
  const pair = { request, response };
  // One retry is enough.
  if (!isRetry(pair, recorded.at(-2))) recorded.push(pair);
  res.writeHead(response.status, response.headers).end(body);
}

const server = createServer(answer).listen(0, "127.0.0.1");
await once(server, "listening");
const browser = await launch();
try {
  const tab = await browser.open(`http://127.0.0.1:${server.address().port}/`);
  await tab.call("exchange");
} finally {
  await browser.close();
  server.close().closeAllConnections();
}
writeFileSync(argv[2], recorded.map((pair) => `${JSON.stringify(pair)}\n`).join(""));
