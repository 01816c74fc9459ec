// Azurite, Microsoft's emulator of Azure Storage. It is laxer than the service: there any id revives a lease that has ended.
import { spawn } from "node:child_process";
import { createHmac } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve as resolvePath } from "node:path";
import { env, execPath } from "node:process";

/** The account that every Azurite has, with its published key. */
export const ACCOUNT = "devstoreaccount1";
export const KEY = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw==";

/** Starts it with an empty container, and gives back that container's address and what stops the server. */
export async function azurite() {
  const folder = await mkdtemp(join(tmpdir(), "tenure-azurite-"));
  // `cargo xtask setup` installs the packages of tests/support/servers here.
  const target = resolvePath(import.meta.dirname, "../..", env.CARGO_TARGET_DIR ?? "target");
  const program = join(target, "tools/servers/node_modules/azurite/dist/src/blob/main.js");
  const flags = ["--blobPort=0", "--skipApiVersionCheck", "--disableTelemetry", `--location=${folder}`];
  const server = spawn(execPath, [program, ...flags], { stdio: ["ignore", "pipe", "inherit"] });
  const ended = new Promise((resolve) => server.once("close", resolve));
  const port = await new Promise((resolve, reject) => {
    let said = "";
    server.stdout.on("data", (text) => {
      said += text;
      const listening =
        /successfully listens on http:\/\/127\.0\.0\.1:(\d+)|listening at http:\/\/127\.0\.0\.1:(\d+)/.exec(said);
      if (listening) resolve(listening[1] ?? listening[2]);
    });
    ended.then(() => reject(new Error(`Azurite did not start: ${said}`)));
  });
  const container = `http://127.0.0.1:${port}/${ACCOUNT}/locks?${signature()}`;
  const made = await fetch(`${container}&restype=container`, { method: "PUT" });
  if (made.status !== 201) throw new Error(`no container: ${made.status} ${await made.text()}`);
  return {
    container,
    async stop() {
      server.kill();
      await ended;
      await rm(folder, { recursive: true, force: true });
    },
  };
}

/** A shared access signature for the account, as its manual says:
 *  https://learn.microsoft.com/rest/api/storageservices/create-account-sas */
function signature() {
  const [sp, ss, srt, se, sv] = ["rwdlac", "b", "sco", "2099-01-01T00:00:00Z", "2018-11-09"];
  const signed = [ACCOUNT, sp, ss, srt, "", se, "", "", sv, ""].join("\n");
  const sig = createHmac("sha256", Buffer.from(KEY, "base64")).update(signed).digest("base64");
  return new URLSearchParams({ sp, ss, srt, se, sv, sig });
}
