// Sends several statements to a `pg` client's server in one round trip, as a pipeline of the extended protocol.
//
// The server skips what follows a failed statement. One text with semicolons would do that too, but Pgpool-II 4.3 does
// not see the transaction that such a text begins, and would send the block's reads to a standby.
import type { FencedStatement } from "../generated/types.js";
import { databaseOf } from "../stores/postgres/database.js";

/** The object through which a `pg` client writes its messages. */
interface Writer {
  readonly stream?: { cork?(): void; uncork?(): void };
  parse(statement: { text: string }): void;
  bind(parameters: { values: string[] }): void;
  describe(target: { type: "P" }): void;
  execute(options: object): void;
  sync(): void;
}

type Callback = (error: unknown, result?: object) => void;

/** @internal */
export interface PipelineResult {
  /** The last row that any statement has returned, as text. */
  row: string[];
  /** Set if a statement has failed. */
  failure?: { error: unknown };
}

/**
 * Sends `statements`, provided that the client is in no transaction when their turn comes.
 *
 * Resolves to `undefined` if nothing was sent, for that reason or because the client takes no custom query.
 * @internal
 */
export async function sendPipeline(client: any, statements: FencedStatement[]): Promise<PipelineResult | undefined> {
  // Before version 8.2, `pg` builds all messages in one `writer`, so each would overwrite those that are still unsent.
  if (typeof client.constructor?.Query !== "function" || client.connection.writer) return undefined;
  // The application's own wrapper may react to the text `BEGIN`, as to set a role.
  if (Object.hasOwn(client, "query")) return undefined;

  let isSent = false;
  let hasEnded = false;
  const submit = (writer: Writer) => {
    if (hasEnded || !isIdle(client)) return new Error("the client may be in a transaction");

    isSent = true;
    write(writer, statements);
    return undefined;
  };

  const result: PipelineResult = { row: [] };
  try {
    // With that option, a query is written before the replies to earlier ones have shown the status.
    if (client.pipeline && !client.readyForQuery) await client.query("");

    const { query, answered } = customQuery(client, statements, submit, (row) => (result.row = row));
    // An instrumentation may have wrapped this method, so that it resolves early, or never.
    await Promise.race([client.query(query), answered]);
    if (!isSent) return undefined;

    await answered;
    return result;
  } catch (error) {
    return isSent ? { ...result, failure: { error } } : undefined;
  } finally {
    hasEnded = true;
  }
}

/** Call it when a query is submitted. The application's own `BEGIN` may have been ahead of that in the client's queue. */
function isIdle(client: any): boolean {
  const hasAllReplies = !client.pipeline || client.readyForQuery;
  return hasAllReplies && databaseOf(client).inTransaction() === false;
}

function write(writer: Writer, statements: FencedStatement[]): void {
  writer.stream?.cork?.();
  try {
    for (const { text, values } of statements) {
      writer.parse({ text });
      writer.bind({ values });
      writer.describe({ type: "P" });
      writer.execute({});
    }
    writer.sync();
  } finally {
    writer.stream?.uncork?.();
  }
}

/** Returns a query for `client.query`, and a promise that settles with the server's answer. */
function customQuery(
  client: any,
  statements: FencedStatement[],
  submit: (writer: Writer) => Error | undefined,
  onRow: (row: string[]) => void,
): { query: object; answered: Promise<unknown> } {
  // Logs and traces show this text. As a comment, it does no harm if a wrapper sends it instead of the query.
  const text = `/* ${statements.map((statement) => statement.text).join("; ")} */`;
  // With `pipeline: true`, the client takes only queries of its own class.
  const query = new client.constructor.Query(text);

  let settle!: Callback;
  const answered = new Promise((resolve, reject) => {
    settle = (error, result) => (error ? reject(error) : resolve(result));
  });
  // Nobody awaits it if the query is refused.
  answered.catch(() => {});

  // A client with a `query_timeout` wraps the callback to clear its timer, and an instrumentation may copy the query.
  const finish = (submitted: { callback?: Callback }, error?: unknown) => {
    const result = error ? undefined : { rows: [], fields: [], rowCount: 0 };
    submitted.callback?.(error, result);
    settle(error, result);
  };
  Object.assign(query, {
    callback: settle,
    submit,
    handleRowDescription() {},
    handleCommandComplete() {},
    handleDataRow: ({ fields }: { fields: string[] }) => onRow(fields),
    handleError(this: object, error: unknown) {
      finish(this, error);
    },
    handleReadyForQuery(this: object) {
      finish(this);
    },
  });

  // The client returns a custom query itself, where a wrapper expects a promise.
  for (const method of ["then", "catch", "finally"] as const) query[method] = answered[method].bind(answered);
  return { query, answered };
}
