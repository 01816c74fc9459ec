/**
 * The asynchronous context in which it was created: the values of `AsyncLocalStorage`, and in a Worker the HTTP request.
 * It relies on a promise's callback running in the context that registered it.
 */
export class CallerContext {
  readonly #actions: (() => void)[] = [];
  #wake!: () => void;

  constructor() {
    this.#listen();
  }

  /** Runs `action` in a microtask, which also keeps a long queue from growing the stack. */
  run(action: () => void): void {
    this.#actions.push(action);
    this.#wake();
  }

  #listen(): void {
    const woken = new Promise<void>((resolve) => {
      this.#wake = resolve;
    });
    void woken.then(() => {
      this.#listen();
      for (const action of this.#actions.splice(0)) action();
    });
  }
}
