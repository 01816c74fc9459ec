/** A state for React's `useSyncExternalStore`, Vue and Svelte. Its functions need no `this`. */
export interface Subscribable<State> {
  /** Calls `listener` now and after each change. Returns a function that unsubscribes. */
  readonly subscribe: (listener: (state: State) => void) => () => void;
  /** Returns the state, which is frozen. It is the same object until something changes. */
  readonly getSnapshot: () => State;
}

/** Keeps an immutable state, and notifies its subscribers. @internal */
export class Observable<State extends object> {
  readonly #subscribers = new Set<{ listener: (state: State) => void; seen?: State }>();
  readonly #setActive: (active: boolean) => void;
  #state: State;
  readonly #observer: (() => void) | undefined;
  #isActive = false;
  #isPostponed = false;

  /**
   * `setActive` is called when the first subscriber arrives, and when the last one has left. `observer` is notified
   * before the subscribers, and does not count as one.
   */
  constructor(state: State, setActive: (active: boolean) => void, observer?: () => void) {
    this.#observer = observer;
    this.#state = Object.freeze(state);
    this.#setActive = setActive;
  }

  get state(): State {
    return this.#state;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  subscribe(listener: (state: State) => void): () => void {
    if (typeof listener !== "function") throw new TypeError("subscribe() takes a function");
    const subscriber = { listener };
    this.#subscribers.add(subscriber);
    this.#checkActive();
    this.#notify();
    return () => {
      this.#subscribers.delete(subscriber);
      // React's StrictMode subscribes again at once.
      void Promise.resolve().then(() => this.#checkActive());
    };
  }

  /** Subscribers may call back into the owner, so it calls this last. */
  update(change: Partial<State>): void {
    if (Object.entries(change).every(([key, value]) => Object.is(this.#state[key as keyof State], value))) return;
    this.#state = Object.freeze({ ...this.#state, ...change });
    if (this.#isPostponed) void Promise.resolve().then(() => this.#notify());
    else this.#notify();
  }

  /** Returns the state after `refresh`. Subscribers are notified later, because the caller may be rendering. */
  read(refresh: () => void): State {
    this.#isPostponed = true;
    refresh();
    this.#isPostponed = false;
    return this.#state;
  }

  #checkActive(): void {
    const isActive = this.#subscribers.size > 0;
    if (isActive !== this.#isActive) this.#setActive((this.#isActive = isActive));
  }

  #notify(): void {
    this.#observer?.();
    for (const subscriber of this.#subscribers) {
      try {
        if (subscriber.seen !== this.#state) subscriber.listener((subscriber.seen = this.#state));
      } catch (error) {
        console.error("tenure: a subscriber threw", error);
      }
    }
  }
}
