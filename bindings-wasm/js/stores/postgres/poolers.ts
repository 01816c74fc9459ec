// Finds the poolers behind which a store must not listen. One that shares sessions would pass the listening one on to
// other clients, and a process of Pgpool-II hangs if a notification arrives during an extended query.
import { permanent } from "../failures.js";

/** The client's side of a connection, as far as its library shows it. @internal */
export interface Ends {
  localPort?: number | undefined;
  remoteAddress?: string | undefined;
  remotePort?: number | undefined;
}

/** The backend's side. The locking clause keeps it on the primary, as in the dialect's statements. @internal */
export const BACKEND =
  "SELECT pg_backend_pid(), inet_client_port(), host(inet_server_addr()), current_setting('port', true) FOR SHARE";

/** The check of one store. @internal */
export class PoolerCheck {
  /** Remembered, because PostgreSQL logs the question as an error. */
  #isPgpool: boolean | undefined;

  /** Unless it `mayAsk`, every proxy counts as Pgpool-II. */
  constructor(mayAsk: boolean) {
    if (!mayAsk) this.#isPgpool = true;
  }

  /** Throws if there is a pooler. `row` is the reply to `BACKEND`, and `announced` the process ID from the login. */
  async refuse(
    row: unknown[],
    announced: unknown,
    ends: Ends,
    query: (text: string) => PromiseLike<unknown>,
  ): Promise<void> {
    const [pid, clientPort, address, port] = row;
    // Pgpool-II often announces the backend's own ID. Unlike address translation, it changes both ends of the socket.
    const isSameServer = Number(port) === ends.remotePort && address === (ends.remoteAddress ?? address);
    if (Number(pid) === announced) {
      if (isSameServer || Number(clientPort) === ends.localPort) return;
      this.#isPgpool ??= await query("SHOW pool_version").then(
        () => true,
        (error: { severity?: string; code?: string }) =>
          error.severity && !/^(08|53|57)/.test(`${error.code}`) ? false : Promise.reject(error),
      );
      if (!this.#isPgpool) return;
    }
    throw permanent("other", "a pooler or a proxy is in front of PostgreSQL");
  }
}
