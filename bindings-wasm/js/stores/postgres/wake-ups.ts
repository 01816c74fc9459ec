// Connects a store's waiters to the subscription and the marks that its client offers.
import { wasm } from "../../wasm/module.js";
import type { Call } from "../../base/store.js";
import type { Warn } from "../self-check.js";
import { type Listener, Waiters } from "../waiters.js";
import { type Database, type PostgresClient, hasQuery } from "./database.js";
import { type Subscriber, subscriber } from "./listen.js";
import { type PostgresJs, postgresJsSubscriber } from "./postgres-js.js";

/** @internal */
export interface WakeUps {
  /** `undefined` if the client cannot listen. */
  readonly waiters: Waiters | undefined;
  /** Asks the releases of a watched lock to notify. */
  mark(call: Call): Promise<void> | undefined;
  /** Wakes the client's own waiters for `locks` after their `release`, because a session does not see its own marks. */
  releasing<T>(release: Promise<T>, locks: () => string[]): Promise<T>;
}

/** The subscriptions of all stores of a client. */
const subscriptions = new WeakMap<Database, Set<Listener>>();

/** @internal */
export function wakeUpsOf(
  client: PostgresClient | PostgresJs,
  database: Database,
  warn: Warn,
  connectTimeout: number,
): WakeUps {
  const listeners = subscriptions.get(database) ?? new Set();
  subscriptions.set(database, listeners);
  const source = hasQuery(client) ? subscriber(client, database) : withoutMarks(client);

  const subscribe = (listener: Listener) => {
    listeners.add(listener);
    listener.signal.addEventListener("abort", () => listeners.delete(listener));
    return source!.subscribe(listener);
  };
  const wake = (locks: string[]) => {
    for (const lock of locks) {
      const payload = wasm().postgres_payload(lock);
      for (const listener of listeners) listener.message(payload);
    }
  };

  return {
    waiters: source && new Waiters(subscribe, warn, connectTimeout),
    mark: (call) => source?.marks?.add(call),
    async releasing(release, locks) {
      try {
        return await release;
      } finally {
        if (listeners.size > 0) wake(locks());
      }
    },
  };
}

/** postgres.js hides the session that listens, and a mark on any other one of its pool could not be dropped again. */
function withoutMarks(client: PostgresJs): Subscriber | undefined {
  const subscribe = postgresJsSubscriber(client);
  return subscribe && { subscribe };
}
