// One transaction of a fenced call. The dialect decides what to send, and whether to commit.
import { StoreError } from "../base/errors.js";
import { staleToken } from "../wasm/fence.js";
import type { FencedMessage, FencedOutcome, FencedQuestion, FencedResponse } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import { Resumable } from "../wasm/resumable.js";
import type { CommitState } from "./caller.js";
import type { Client } from "./clients.js";
import { CommitUnknownError, FenceTimeoutError, about, messageOf } from "./errors.js";
import { AfterCommitError, RolledBackError, reportsRollback } from "./endings.js";
import type { Opening } from "./pg.js";
import { sqlStateOf } from "../stores/postgres/sqlstate.js";

/** The outcomes that are no failure. @internal */
export type Continuation = Extract<FencedOutcome, { kind: "commit" | "commitAndContinue" | "rollBackAndContinue" }>;

/** The call that makes an attempt. @internal */
export interface AttemptOwner {
  /** Throws to end the attempt. */
  beforeStatement(): void;
  /** Runs the user's block. `id` is PostgreSQL's ID of the transaction. */
  runBlock(transaction: unknown, id: number): Promise<void>;
  warn(message: string): void;
  /** Receives an error that may be the install's own, or may have followed its commit. */
  doubtInstall(error: unknown): void;
}

/** Anything can be thrown, even `undefined`. @internal */
export interface Thrown {
  readonly error: unknown;
}

type Question = Omit<FencedQuestion, "sendsOpening">;

const COMMIT_UNKNOWN =
  "the server or the connection failed during the commit, so the outcome of the fenced transaction is unknown: " +
  "read the data before you repeat the work";

const REPEATED =
  "runTransaction called its work again instead of reporting how the commit ended, so the outcome of the fenced " +
  "transaction is unknown: read the data before you repeat the work";

const NOT_GIVEN_BACK = "a transaction of fenced() has committed, but the client failed to give its connection back";

const FAILED_AFTER_INSTALL = "runTransaction failed at the end of the transaction that installs the token";

const ENDED_EARLY =
  "the client ended the fenced transaction before its block did, and later statements were not fenced: let the " +
  "call commit or roll back";

const NOT_ONCE = "runTransaction must call its work exactly once, and wait for it";

/** @internal */
export class Attempt {
  readonly #client: Client;
  readonly #question: Question;
  readonly #owner: AttemptOwner;
  /** The response to the statements that the client has sent together with `BEGIN`, if it has done that. */
  #opened: FencedResponse | undefined;
  /** The statements and the block, once the client has begun the transaction. */
  #conversation: Promise<Continuation> | undefined;
  #isCommitting = false;
  #isRepeated = false;
  #isCommitHidden = false;
  #commitState: CommitState = "notCommitted";
  /** Whether the client has ended the transaction. After a disconnect, some do that while the block runs. */
  #hasEnded = false;
  #transactionError: Thrown | undefined;
  #statementError: Thrown | undefined;

  constructor(client: Client, question: Question, owner: AttemptOwner) {
    this.#client = client;
    this.#question = question;
    this.#owner = owner;
  }

  /** Whether the block's transaction has committed. Read it once `run` has settled. */
  get commitState(): CommitState {
    return this.#commitState;
  }

  /** Resolves once the transaction has ended as the result says. */
  async run(): Promise<Continuation> {
    try {
      await this.#client.transaction(
        (transaction) => this.#work(transaction),
        () => this.#opening(),
      );
    } catch (error) {
      this.#transactionError = { error };
    }
    this.#hasEnded = true;

    // The conversation's error comes first, because a failed rollback may have replaced it.
    const next = await this.#conversation?.catch((error: unknown) => {
      // After the block's own rollback, Knex refuses a statement before it reports the end of the transaction.
      const isRefused = this.#statementError !== undefined && error === this.#statementError.error;
      throw isRefused && this.#transactionError?.error instanceof RolledBackError ? this.#earlyEnd() : error;
    });
    if (next?.kind === "rollBackAndContinue") return next;

    if (!next || !this.#isCommitting) throw this.#earlyEnd();

    const error = this.#transactionError?.error;
    if (next.kind === "commitAndContinue" && this.#client.isApplicationCode && !this.#isRepeated) {
      if (this.#transactionError) this.#reportAfterInstall(error);
      return next;
    }

    const hasCommitted = !this.#transactionError || error instanceof AfterCommitError;
    if (!hasCommitted || this.#isRepeated) throw next.kind === "commit" ? this.#commitError() : this.#earlyEnd();

    if (next.kind === "commit") this.#commitState = "committed";
    if (error instanceof AfterCommitError) this.#reportAfterCommit(error);
    return next;
  }

  #opening(): Opening | undefined {
    const dialect = this.#startDialect(true);
    const { value: message } = dialect.resume();
    dialect.free();
    if (message.kind !== "opening") return undefined;

    this.#owner.beforeStatement();
    return {
      ...message,
      answered: ({ row, failure }) => {
        this.#opened = failure ? { ...this.#failed(failure.error), row } : { row };
      },
    };
  }

  /** Rejects to make the client roll back. */
  async #work(transaction: unknown): Promise<void> {
    if (this.#conversation || this.#hasEnded) {
      this.#isRepeated = true;
      throw new TypeError(NOT_ONCE);
    }

    this.#isCommitHidden = this.#client.hidesCommit?.(transaction) ?? false;
    this.#conversation = this.#converse(transaction);
    const next = await this.#conversation;
    if (next.kind === "rollBackAndContinue") throw new Error("the fence's check is repeated in a new transaction");
    this.#isCommitting = !this.#hasEnded;
  }

  async #converse(transaction: unknown): Promise<Continuation> {
    const dialect = this.#startDialect(this.#opened !== undefined);
    try {
      let step = dialect.resume();
      if (this.#opened) step = dialect.resume(this.#opened);

      while (step.kind === "send") step = dialect.resume(await this.#send(transaction, step.value));
      return this.#unlessFailed(step.value);
    } finally {
      dialect.free();
    }
  }

  #startDialect(sendsOpening: boolean): Resumable<FencedMessage, FencedResponse, FencedOutcome> {
    return new Resumable("new_fenced_attempt", { ...this.#question, sendsOpening });
  }

  async #send(transaction: unknown, message: FencedMessage): Promise<FencedResponse> {
    if (this.#hasEnded) throw this.#earlyEnd();

    if (message.kind === "block") {
      await this.#owner.runBlock(transaction, message.transaction);
      return { row: [] };
    }

    // An opening can only be the first message, which `#opened` has answered.
    const { text, values } = (message as Extract<FencedMessage, { kind: "statement" }>).statement;
    this.#owner.beforeStatement();
    try {
      return { row: firstRow(await this.#client.query(transaction, text, values)) };
    } catch (error) {
      return this.#failed(error);
    }
  }

  #failed(error: unknown): FencedResponse {
    this.#statementError = { error };
    return { row: [], error: sqlStateOf(error) };
  }

  #unlessFailed(outcome: FencedOutcome): Continuation {
    const cause = this.#statementError && { cause: this.#statementError.error };
    switch (outcome.kind) {
      case "stale":
        throw staleToken(outcome.offered, outcome.highest);
      case "timeout":
        throw new FenceTimeoutError(this.#about(outcome.message, outcome.claim));
      case "misuse":
        throw new TypeError(this.#about(outcome.message), cause);
      case "notCommitted":
        throw new Error(this.#about(outcome.message), cause);
      case "notInitialised":
      case "permission":
        throw new StoreError({ kind: "refused", permanent: true }, this.#about(outcome.message), {
          ...cause,
          kind: outcome.kind === "permission" ? "permission" : "not_initialised",
          code: sqlStateOf(cause?.cause),
        });
      case "clientError":
        throw cause?.cause;
      default:
        return outcome;
    }
  }

  #commitError(): unknown {
    const error = this.#transactionError?.error;
    if (!this.#isRepeated) {
      if (error instanceof RolledBackError) return new Error(this.#about(error.message));
      // In the application's own function, such an error may come from another transaction.
      if (!this.#client.isApplicationCode && reportsRollback(error)) {
        return new Error(this.#about(new RolledBackError().message), { cause: error });
      }
      if (!wasm().fenced_commit_is_unknown(sqlStateOf(error))) {
        // Either the server's refusal or a hook's own error. The caller gets both as they are, but only one has committed.
        if (this.#isCommitHidden) this.#commitState = "unknown";
        return error;
      }
    }

    this.#commitState = "unknown";
    return new CommitUnknownError(this.#about(this.#isRepeated ? REPEATED : COMMIT_UNKNOWN), { cause: error });
  }

  /**
   * Handles an error of `runTransaction` at the end of the install. A hook's error is not passed on, because it would tell
   * the caller that the block has committed. Going on is safe: the next check fails unless the token is installed.
   */
  #reportAfterInstall(error: unknown): void {
    // The next check explains that the function does not commit.
    if (error instanceof RolledBackError) return;

    const hasCommitted = error instanceof AfterCommitError;
    if (!hasCommitted && !this.#isCommitHidden) throw error;

    if (!hasCommitted) this.#owner.doubtInstall(error);
    this.#owner.warn(this.#about(`${FAILED_AFTER_INSTALL}: ${messageOf(hasCommitted ? error.cause : error)}`));
  }

  /** Only an error of the application's own code, such as its after-commit hook, is passed on. */
  #reportAfterCommit({ cause }: AfterCommitError): void {
    if (this.#client.isApplicationCode) throw cause;
    this.#owner.warn(this.#about(`${NOT_GIVEN_BACK}: ${messageOf(cause)}`));
  }

  /** Returns the error for a transaction that the client has ended before the dialect asked for that. */
  #earlyEnd(): unknown {
    const error = this.#transactionError?.error;
    if (error instanceof RolledBackError) return new Error(this.#about(error.message));
    if (this.#transactionError) return error instanceof AfterCommitError ? error.cause : error;
    return this.#conversation && !this.#isRepeated ? new Error(this.#about(ENDED_EARLY)) : new TypeError(NOT_ONCE);
  }

  #about(message: string, claim = 0): string {
    return about(this.#question.claims[claim]!.resource, message);
  }
}

function firstRow(result: unknown): string[] {
  const rows: unknown = Array.isArray(result) ? result : (result as { rows?: unknown } | undefined)?.rows;
  const row: unknown = Array.isArray(rows) ? rows[0] : undefined;
  return Object.values(row ?? {}).map(String);
}
