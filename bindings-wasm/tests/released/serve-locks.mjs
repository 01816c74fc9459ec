// The adapter for Node as the manual of 032ec2e2 printed it. Applications have copied it.
export async function serveLocks(locks, req, res) {
  if (req.method !== "POST") return res.writeHead(405, { Allow: "POST" }).end();
  try {
    const body = req.readableEnded ? JSON.stringify(req.body) : req; // express.json() may have read it
    const init = { method: "POST", headers: req.headers, body, duplex: "half" };
    const response = await locks(new Request("http://localhost/locks", init));
    if (!req.complete) res.setHeader("Connection", "close"); // the rest of a refused body is not read
    res.writeHead(response.status, Object.fromEntries(response.headers)).end(await response.text());
  } catch {
    res.destroy(); // the client has disconnected, or its body cannot be passed on
  }
}
