// Counts the fenced transactions of one lease, for the errors that report its end.
import type { LeaseLostError } from "../base/errors.js";
import type { CommitState } from "./caller.js";

/** @internal */
export class Tally {
  #calls = 0;
  /** The transactions whose blocks have begun, and that have not ended. On several databases, they can be nested. */
  #open = 0;
  #committed = 0;
  #hasUnknownCommit = false;
  readonly #errors = new WeakSet<object>();
  /** The errors that follow the figures, until those are final. */
  #following: LeaseLostError[] | undefined = [];

  get hasOpen(): boolean {
    return this.#open > 0;
  }

  /** Whether there were calls, and each has committed. */
  get hasOnlyCommits(): boolean {
    return this.#calls > 0 && this.#committed === this.#calls;
  }

  called(): void {
    this.#calls++;
  }

  began(): void {
    this.#open++;
  }

  ended(state: CommitState): void {
    if (!this.#following) return;

    this.#open--;
    if (state === "committed") this.#committed++;
    if (state === "unknown") this.#hasUnknownCommit = true;
  }

  isShownBy(error: unknown): boolean {
    return this.#errors.has(error as object);
  }

  /** Makes an error of the lease read its figures from here. */
  showIn(error: LeaseLostError): void {
    if (this.#errors.has(error)) return;
    this.#errors.add(error);

    const { message, stack } = error;
    follow(error, "committed", () => this.#committed);
    follow(error, "commitUnknown", () => this.#isUnknown);
    follow(error, "message", () => message + this.#clause);
    // Loggers print the stack, which begins with a copy of the message.
    follow(error, "stack", () => stack?.replace(message, () => message + this.#clause));
    if (this.#following) this.#following.push(error);
    else fix(error);
  }

  /** Says that the figures will not change any more. */
  finish(): void {
    this.#following?.forEach(fix);
    this.#following = undefined;
  }

  /** A transaction that is open may still commit. */
  get #isUnknown(): boolean {
    return this.#hasUnknownCommit || this.hasOpen;
  }

  get #clause(): string {
    const noun = this.#committed === 1 ? "transaction" : "transactions";
    const doubt = this.#isUnknown ? ", and the outcome of another is unknown" : "";
    return `; ${this.#committed} fenced ${noun} committed${doubt}`;
  }
}

/** Gives a property a getter, until the application assigns to it. This does not throw if it has frozen the error. */
function follow(error: LeaseLostError, key: keyof LeaseLostError, get: () => unknown): void {
  const set = (value: unknown) => void Reflect.defineProperty(error, key, { value, writable: true });
  Reflect.defineProperty(error, key, { get, set, configurable: true });
}

/** Replaces the getters by their values, which `structuredClone` and the console would not show. */
function fix(error: LeaseLostError): void {
  for (const key of ["committed", "commitUnknown", "message", "stack"] as const) {
    Reflect.defineProperty(error, key, { value: error[key], writable: true });
  }
}
