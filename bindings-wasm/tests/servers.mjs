// Starts servers on free ports of 127.0.0.1, each in a temporary folder. They end with the test file.
import { execFile, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { chmodSync, existsSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import { after } from "node:test";
import { promisify } from "node:util";

import { until } from "./behaviour/helpers.mjs";

const run = promisify(execFile);
const root = mkdtempSync(join(tmpdir(), "tenure-js-"));
chmodSync(root, 0o755);
const running = new Set();
let stopped = false;

after(async () => {
  stopped = true;
  await Promise.all([...running].map((stop) => stop()));
  rmSync(root, { recursive: true, force: true });
});
process.on("exit", () => stopped || running.forEach((stop) => stop()));

export const folder = () => mkdtempSync(join(root, "server-"));

/** Returns a port below those that Linux gives to clients, so that no client's socket takes it before the server does. */
export async function freePort() {
  const port = randomInt(15_000, 32_000);
  const server = createServer().listen(port, "127.0.0.1");
  try {
    await once(server, "listening");
  } catch (error) {
    if (error.code === "EADDRINUSE") return freePort();
    throw error;
  }
  await new Promise((resolve) => server.close(resolve));
  return port;
}

/** Calls `attempt` with two free ports, up to five times, because another server may take one of them first. */
async function onFreePorts(attempt) {
  for (let attempts = 1; ; attempts++) {
    try {
      return await attempt(await freePort(), await freePort());
    } catch (error) {
      if (attempts === 5 || stopped) throw error;
    }
  }
}

/** Resolves once the program has printed `ready`, to a function that stops it. */
async function start([program, ...args], cwd, ready, signal) {
  const child = spawn(program, args, { cwd, stdio: ["ignore", "pipe", "pipe"] });
  const exited = once(child, "exit");
  const stop = () => {
    running.delete(stop);
    child.kill(signal);
    return exited;
  };
  running.add(stop);
  let output = "";
  await new Promise((resolve, reject) => {
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (text) => ready.test((output += text)) && resolve());
    exited.then(() => reject(new Error(`${program} did not start: ${output}`)), reject);
  });
  return stop;
}

/** `options` are settings, such as `{ requirepass: "…" }`. */
export async function startRedis(options = {}, port = undefined) {
  if (port === undefined) return onFreePorts((free) => startRedis(options, free));
  const settings = Object.entries({ bind: "127.0.0.1", port, save: "", ...options });
  const args = settings.flatMap(([name, value]) => [`--${name}`, ...`${value}`.split(" ")]);
  return redisAt(port, await start(["redis-server", ...args], folder(), /ready to accept/i, "SIGKILL"));
}

function redisAt(port, stop) {
  const cli = async (...words) =>
    (await run("redis-cli", ["-h", "127.0.0.1", "-p", `${port}`, ...words])).stdout.trim();
  return { host: "127.0.0.1", port, url: `redis://127.0.0.1:${port}`, cli, stop };
}

/** Two primaries, each with half of the slots. */
export async function startCluster() {
  const node = async (slots) => {
    const server = await onFreePorts(async (port, bus) => {
      const options = { "cluster-enabled": "yes", "cluster-port": bus, "cluster-announce-ip": "127.0.0.1" };
      return { ...(await startRedis(options, port)), bus };
    });
    await server.cli("cluster", "addslotsrange", ...slots);
    return server;
  };
  const nodes = await Promise.all([node(["0", "8191"]), node(["8192", "16383"])]);
  await nodes[0].cli("cluster", "meet", "127.0.0.1", `${nodes[1].port}`, `${nodes[1].bus}`);
  for (const { cli } of nodes) await until(async () => /cluster_state:ok/.test(await cli("cluster", "info")));
  return nodes;
}

/** A Sentinel that monitors `primary` under the name `main`. */
export const startSentinel = (primary) => onFreePorts((port) => startSentinelAt(port, primary));

async function startSentinelAt(port, primary) {
  const cwd = folder();
  writeFileSync(join(cwd, "conf"), `bind 127.0.0.1\nport ${port}\nsentinel monitor main 127.0.0.1 ${primary.port} 1\n`);
  return redisAt(port, await start(["redis-server", join(cwd, "conf"), "--sentinel"], cwd, /\+monitor/, "SIGKILL"));
}

export const startEtcd = () => onFreePorts(startEtcdAt);

async function startEtcdAt(port, peerPort) {
  const [host, peer] = [`127.0.0.1:${port}`, `http://127.0.0.1:${peerPort}`];
  const flags = {
    "listen-client-urls": `http://${host}`,
    "advertise-client-urls": `http://${host}`,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": `default=${peer}`,
    "bcrypt-cost": 4,
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  await start(["etcd", ...args], folder(), /serving (insecure )?client/, "SIGKILL");
  return { host, etcdctl: (...words) => run("etcdctl", ["--endpoints", host, "--command-timeout=30s", ...words]) };
}

/** PostgreSQL and PgBouncer refuse to run as root. Resolves to the words that start a program as the owner of `cwd`. */
async function unprivileged(cwd) {
  if (process.getuid() !== 0) return [];
  await run("chown", ["postgres", cwd]);
  return ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups", "--"];
}

/** The superuser is `postgres`, without a password. Other users need theirs. */
/** `extra` are settings, such as `"work_mem=1MB"`. With the port of a `primary`, it is a standby of that server. */
export async function startPostgres(extra = [], primary = undefined) {
  const cwd = folder();
  const versions = "/usr/lib/postgresql";
  const installed = () =>
    readdirSync(versions).filter((version) => existsSync(join(versions, version, "bin/postgres")));
  const bin = process.env.TENURE_TEST_POSTGRES ?? join(versions, `${Math.max(...installed())}`, "bin");
  const user = await unprivileged(cwd);
  const create = primary
    ? [join(bin, "pg_basebackup"), "-R", "-c", "fast", "-h", "127.0.0.1", "-p", `${primary}`]
    : [join(bin, "initdb"), "-E", "UTF8"];
  const [program, ...args] = [...user, ...create, "--no-sync", "-U", "postgres", "-D", "data"];
  await run(program, args, { cwd });
  const rules = [
    "all postgres 127.0.0.1/32 trust",
    "replication postgres 127.0.0.1/32 trust",
    "all all 127.0.0.1/32 scram-sha-256",
  ];
  writeFileSync(join(cwd, "data/pg_hba.conf"), rules.map((rule) => `host ${rule}\n`).join(""));
  const settings = ["listen_addresses=127.0.0.1", "unix_socket_directories=", "fsync=off", ...extra];
  return onFreePorts(async (port) => {
    const stop = await start(
      [...user, join(bin, "postgres"), "-D", "data", "-p", `${port}`, ...settings.flatMap((one) => ["-c", one])],
      cwd,
      /ready to accept/,
      "SIGQUIT",
    );
    return { port, url: `postgres://postgres@127.0.0.1:${port}/postgres`, stop };
  });
}

/** Starts PgBouncer in transaction mode in front of one server, and resolves to its URL. */
export async function startPgbouncer(backendPort) {
  const cwd = folder();
  const user = await unprivileged(cwd);
  return onFreePorts(async (port) => {
    const lines = [
      "[databases]",
      `* = host=127.0.0.1 port=${backendPort} user=postgres`,
      "[pgbouncer]",
      "listen_addr = 127.0.0.1",
      `listen_port = ${port}`,
      "unix_socket_dir =",
      "auth_type = any",
      "pool_mode = transaction",
    ];
    const file = join(cwd, "pgbouncer.ini");
    writeFileSync(file, `${lines.join("\n")}\n`);
    chmodSync(file, 0o644);
    await start([...user, "/usr/sbin/pgbouncer", file], cwd, /process up/, "SIGKILL");
    return `postgres://postgres@127.0.0.1:${port}/postgres`;
  });
}

/** Starts Pgpool-II in front of one server, and resolves to its URL. `others` are further settings. */
export function startPgpool(backendPort, mode, others = {}) {
  const cwd = folder();
  return onFreePorts(async (port, pcpPort) => {
    const settings = [
      ...["socket_dir", "unix_socket_directories", "pcp_socket_dir", "logdir"].map((name) => [name, cwd]),
      ...["listen_addresses", "pcp_listen_addresses", "backend_hostname0"].map((name) => [name, "127.0.0.1"]),
      ...Object.entries({ port, pcp_port: pcpPort, backend_port0: backendPort, backend_clustering_mode: mode }),
      ...Object.entries({ pid_file_name: join(cwd, "pid"), pool_passwd: "", sr_check_user: "postgres" }),
      ...Object.entries(others),
    ];
    const file = join(cwd, "pgpool.conf");
    writeFileSync(file, settings.map(([name, value]) => `${name} = '${value}'\n`).join(""));
    await start(["/usr/sbin/pgpool", "-n", "-f", file, "-F", "/dev/null"], cwd, /successfully started/, "SIGQUIT");
    return `postgres://postgres@127.0.0.1:${port}/postgres`;
  });
}

/** Creates a CA, and one certificate for 127.0.0.1 that servers and clients can use. */
export async function certificates() {
  const cwd = folder();
  const create = (name, extra) => {
    const key = `-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ${name}.key`;
    return run("openssl", `req -x509 ${key} -out ${name}.pem -days 1 -subj /CN=${name} ${extra}`.split(" "), { cwd });
  };
  await create("ca", "-addext keyUsage=keyCertSign");
  await create("own", "-CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE");
  const paths = { ca: join(cwd, "ca.pem"), cert: join(cwd, "own.pem"), key: join(cwd, "own.key") };
  const pem = Object.fromEntries(Object.entries(paths).map(([name, path]) => [name, readFileSync(path, "utf8")]));
  return { paths, pem };
}

/** Starts the command `tenure`. `status` resolves to its exit code. */
export function command(...args) {
  const child = spawn(process.env.TENURE_PROGRAM, args, { stdio: ["pipe", "pipe", "pipe"] });
  let errors = "";
  child.stderr.on("data", (text) => (errors += text));
  return { child, status: once(child, "close").then(([code]) => code), errors: () => errors };
}
