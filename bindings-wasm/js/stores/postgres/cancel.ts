// Cancels the statement of a `pg` connection that is about to be closed. A backend that waits for a lock does not notice
// the closed connection, and would stay until it gets the lock.
import { isPermanent } from "../../base/errors.js";
import { type PgClient, refusePoolerOfOwn, withClient } from "./own-client.js";
import { PoolerCheck } from "./poolers.js";

/** A connected client of `pg`. Its native form has none of these. @internal */
export interface Cancellable {
  processID?: number;
  secretKey?: number;
  connection?: Connection;
}

/** What a `pg.Pool` creates its clients from. @internal */
export interface ClientFactory {
  Client?: new (options?: object) => Messenger & PgClient;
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

/** How long the request to cancel may take, and the check for a pooler, in ms. */
const MESSAGE_TIMEOUT = 5_000;

/** Linux's highest process ID. PgBouncer announces 32 random bits instead of a backend's ID. */
const MAX_PROCESS_ID = 2 ** 22;

/**
 * Cancels the statements of one pool. A pooler is never asked to, because that can crash PgBouncer 1.18 and 1.19, and a
 * late cancel could hit another client's statement.
 * @internal
 */
export class Canceller {
  readonly #pool: ClientFactory;
  readonly #poolers = new PoolerCheck();
  /** One connection that shows a pooler rules cancels out, since its others may only look like backends. */
  #mayCancel = true;
  #isDirect: Promise<boolean> | undefined;

  constructor(pool: ClientFactory) {
    this.#pool = pool;
  }

  /** Whether nothing has ruled cancels out so far. */
  get mayCancel(): boolean {
    return this.#mayCancel;
  }

  /** Call it for each connection of the pool that is used. */
  note(client: Cancellable): void {
    this.#mayCancel &&= isCancellable(client);
  }

  /**
   * Cancels a statement that was sent `age` ms ago, and resolves when it has ended or the server seems silent. Never reuse
   * the connection, because a late cancel would hit its next statement.
   */
  async cancel(client: Cancellable, age: number): Promise<void> {
    const { Client, options } = this.#pool;
    if (!Client || !this.#mayCancel || !isCancellable(client)) return;

    const { connection, processID, secretKey } = client;
    const ended = new Promise<void>((resolve) => {
      for (const event of ["errorMessage", "readyForQuery", "end"]) connection.once!(event, resolve);
    });
    if (age < MIN_WAIT && (await endsWithin(ended, MIN_WAIT - age))) return;

    const create = () => new Client(options);
    const request = async () => {
      this.#isDirect ??= this.#checkIsDirect(create);
      if (await this.#isDirect) sendRequest(create(), processID, secretKey);
    };
    // If the pool's class of client cannot cancel, the statement ends when it gets its lock.
    request().catch(() => {});

    // The retry may need this connection's place in the pool, so the wait is short beside the request's timeout.
    await endsWithin(ended, Math.min(Math.max(age / 2, MIN_WAIT), MAX_WAIT));
  }

  /** A pooler that counts its clients announces IDs that look like those of backends. */
  async #checkIsDirect(create: () => PgClient): Promise<boolean> {
    const client = create();
    const signal = AbortSignal.timeout(MESSAGE_TIMEOUT);
    try {
      await withClient(client, signal, () => refusePoolerOfOwn(client, this.#poolers, create, signal));
      return true;
    } catch (error) {
      if (isPermanent(error)) this.#mayCancel = false;
      // After any other failure, the next cancel checks again.
      this.#isDirect = undefined;
      return false;
    }
  }
}

function isCancellable(client: Cancellable): client is Required<Cancellable> {
  const { connection, processID, secretKey } = client;
  const mayBeBackend = typeof processID === "number" && processID > 0 && processID <= MAX_PROCESS_ID;
  return mayBeBackend && typeof secretKey === "number" && typeof connection?.once === "function";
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
