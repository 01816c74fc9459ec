// Finds the poolers behind which a store must neither listen nor cancel. One that shares sessions would pass the
// listening one on to other clients, and a process of Pgpool-II hangs if a notification arrives during an extended query.
import { permanent } from "../failures.js";

/** The client's side of a connection, as far as its library shows it. @internal */
export interface Ends {
  isUnixSocket?: boolean | undefined;
  localPort?: number | undefined;
  remoteAddress?: string | undefined;
  remotePort?: number | undefined;
}

/** What a check may do on a connection. @internal */
export interface Probe {
  query(text: string): PromiseLike<unknown>;
  /** Listens on `channel`, and resolves to a function that stops that. */
  listen(channel: string, heard: (payload: string) => void): PromiseLike<() => PromiseLike<unknown>>;
  /** Sends a query on another connection than the one that listens. */
  queryBeside(text: string): PromiseLike<unknown>;
}

/** The backend's side. The locking clause keeps it on the primary, as in the dialect's statements. @internal */
export const BACKEND =
  "SELECT pg_backend_pid(), inet_client_port(), host(inet_server_addr()), current_setting('port', true), " +
  "host(inet_client_addr()) AS client FOR SHARE";

/** How long the probe's notification may take, in ms. */
const NOTIFICATION_TIMEOUT = 2_000;

/** The check of one store. @internal */
export class PoolerCheck {
  /** Remembered, because PostgreSQL logs the question as an error. */
  #isPgpool: boolean | undefined;
  #hasHeardWhileIdle = false;

  /**
   * Throws if there is a pooler. `row` is the reply to `BACKEND`, and `announced` the process ID from the login. Without
   * a `probe`, every proxy counts as a pooler.
   */
  async refuse(row: unknown[], announced: unknown, ends: Ends, probe?: Probe): Promise<void> {
    const [pid, , , port] = row;
    // The backend's own ID proves nothing: Pgpool-II often announces it, and the counter of Supavisor or PgDog can equal it.
    if (Number(pid) === announced) {
      if (isSameSocket(row, ends)) return;

      const isSamePort = Number(port) === ends.remotePort;
      const showsProxy = ends.remoteAddress !== undefined || !isSamePort;
      if (probe && showsProxy) this.#isPgpool ??= await isPgpool(probe);
      if (probe && !this.#isPgpool) {
        this.#hasHeardWhileIdle ||= await hearsWhileIdle(probe);
        if (this.#hasHeardWhileIdle) return;
      }
    }
    throw permanent("other", "a pooler or a proxy is in front of PostgreSQL");
  }
}

/** A proxy changes both ends of the socket, unlike address translation. */
function isSameSocket([, clientPort, address, port, clientAddress]: unknown[], ends: Ends): boolean {
  const isSamePort = Number(port) === ends.remotePort;
  // A proxy's socket can have the client's port by chance. Addresses are rarely translated within the server's machine,
  // so another server port then counts as a proxy.
  if (Number(clientPort) === ends.localPort) return isSamePort || clientAddress !== address;
  if (!isSamePort) return false;
  if (ends.isUnixSocket) return address === null;

  // Each machine has the loopback address, so a tunnel may have it at both of its ends.
  return address === ends.remoteAddress && !/^(127\.|::1$)/.test(`${address}`);
}

async function isPgpool(probe: Probe): Promise<boolean> {
  try {
    await probe.query("SHOW pool_version");
    return true;
  } catch (error) {
    const { severity, code } = error as { severity?: string; code?: string };
    const isRefusal = severity && !/^(08|53|57)/.test(`${code}`);
    if (isRefusal) return false;
    throw error;
  }
}

/** A pooler that shares backends detaches an idle client, and so cannot deliver a notification to it. */
async function hearsWhileIdle(probe: Probe): Promise<boolean> {
  // Always the same, because `pg_stat_statements` keeps an entry for each text of a `LISTEN`.
  const channel = "tenure_v1_probe";
  const payload = `${Math.random()}`;
  let settle!: (hasHeard: boolean) => void;
  const outcome = new Promise<boolean>((resolve) => (settle = resolve));
  const unlisten = await probe.listen(channel, (heard) => {
    if (heard === payload) settle(true);
  });

  try {
    await probe.queryBeside(`SELECT pg_notify('${channel}', '${payload}') FOR SHARE`);
    setTimeout(settle, NOTIFICATION_TIMEOUT, false).unref?.();
    return await outcome;
  } finally {
    await unlisten();
  }
}
