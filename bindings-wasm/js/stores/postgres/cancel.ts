// Cancels the statement of a `pg` connection that is about to be closed. A backend that waits for a lock does not notice
// the closed connection, and would stay until it gets the lock.

/** A connected client of `pg`. Its native form has none of these. @internal */
export interface Cancellable {
  processID?: number;
  secretKey?: number;
  connection?: Connection;
}

/** What a `pg.Pool` creates its clients from. @internal */
export interface ClientFactory {
  Client?: new (options?: object) => Messenger;
  options?: { max?: number };
}

interface Connection {
  stream?: { destroy?(): void; unref?(): void };
  once?(event: string, listener: () => void): unknown;
}

/** A client whose connection carries the request to cancel. */
interface Messenger {
  connection: Connection & { startup(): void; cancel(processID: number, secretKey: number): void };
  on(event: "error", listener: () => void): unknown;
  connect(): Promise<unknown>;
}

/** A statement gets this many ms to end by itself, and at least as many after the request to cancel. */
const MIN_WAIT = 100;

/** The longest wait for a cancelled statement, in ms. */
const MAX_WAIT = 2_000;

/** How long the request to cancel may take, in ms. */
const MESSAGE_TIMEOUT = 5_000;

/** Linux's highest process ID. PgBouncer announces 32 random bits instead of a backend's ID. */
const MAX_PROCESS_ID = 2 ** 22;

/**
 * Returns whether the statements of `client` can be cancelled. A pooler is never asked to, because that can crash
 * PgBouncer 1.18 and 1.19.
 * @internal
 */
export function isCancellable(client: Cancellable): client is Required<Cancellable> {
  const { connection, processID, secretKey } = client;
  const isBackend = typeof processID === "number" && processID > 0 && processID <= MAX_PROCESS_ID;
  return isBackend && typeof secretKey === "number" && typeof connection?.once === "function";
}

/**
 * Cancels a statement that was sent `age` ms ago, and resolves when it has ended or the server seems silent. Never reuse
 * the connection, because a late cancel would hit its next statement.
 * @internal
 */
export async function cancelStatement(pool: ClientFactory, client: Cancellable, age: number): Promise<void> {
  if (!pool.Client || !isCancellable(client)) return;

  const { connection, processID, secretKey } = client;
  const ended = new Promise<void>((resolve) => {
    for (const event of ["errorMessage", "readyForQuery", "end"]) connection.once!(event, resolve);
  });
  if (age < MIN_WAIT && (await endsWithin(ended, MIN_WAIT - age))) return;

  try {
    sendRequest(new pool.Client(pool.options), processID, secretKey);
  } catch {
    // The pool's class of client cannot cancel, so the statement ends when it gets its lock.
    return;
  }

  // The retry may need this connection's place in the pool, so the wait is short beside the request's timeout.
  await endsWithin(ended, Math.min(Math.max(age / 2, MIN_WAIT), MAX_WAIT));
}

function endsWithin(ended: Promise<void>, timeout: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, timeout, false);
    void ended.then(() => {
      clearTimeout(timer);
      resolve(true);
    });
  });
}

/** The request takes the place of a login, so it has the pool's own address, TLS settings and kind of socket. */
function sendRequest(messenger: Messenger, processID: number, secretKey: number): void {
  const { connection } = messenger;
  connection.startup = () => connection.cancel(processID, secretKey);

  // The server answers by closing the connection, which fails the login.
  const close = () => connection.stream?.destroy?.();
  messenger.on("error", close);
  messenger.connect().catch(close);

  // Neither a silent server nor this timeout keeps the process alive.
  connection.stream?.unref?.();
  AbortSignal.timeout(MESSAGE_TIMEOUT).addEventListener("abort", close);
}
