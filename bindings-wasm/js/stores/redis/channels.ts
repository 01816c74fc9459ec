// Keeps one connection subscribed to the channels of the locks that a store waits for.
import type { Listener, Payloads } from "../waiters.js";
import type { Verb } from "./transport.js";

/** How long a channel stays subscribed without waiters, so that a contended lock does not subscribe for each wait. In ms. */
const LINGER = 1_500;

type Timer = ReturnType<typeof setTimeout>;

interface Channel {
  readonly name: string;
  /** The keys that have waiters. A semaphore has many on one channel. */
  readonly keys: Set<string>;
  isConfirmed: boolean;
  linger?: Timer;
}

interface Subscriptions {
  channelOf(key: string): string;
  /** Resolves once the server has confirmed the command. Those for one channel must run in the order of the calls. */
  send(verb: Verb, channel: string): Promise<void>;
  /** How long a confirmation may take, in ms. */
  readonly timeout: number;
}

export class Channels implements Payloads {
  readonly #byName = new Map<string, Channel>();
  readonly #byKey = new Map<string, Channel>();
  readonly #subscriptions: Subscriptions;
  readonly #listener: Listener;

  constructor(subscriptions: Subscriptions, listener: Listener) {
    this.#subscriptions = subscriptions;
    this.#listener = listener;
    listener.signal.addEventListener("abort", () => {
      for (const { linger } of this.#byName.values()) clearTimeout(linger);
      this.#byName.clear();
      this.#byKey.clear();
    });
  }

  add(key: string): void {
    if (this.#listener.signal.aborted) return;

    const name = this.#subscriptions.channelOf(key);
    const channel = this.#byName.get(name) ?? this.#subscribe(name);
    clearTimeout(channel.linger);
    channel.keys.add(key);
    this.#byKey.set(key, channel);
  }

  delete(key: string): void {
    const channel = this.#byKey.get(key);
    if (!channel) return;

    this.#byKey.delete(key);
    channel.keys.delete(key);
    if (channel.keys.size === 0) channel.linger = after(LINGER, () => this.#unsubscribe(channel));
  }

  isSubscribed(key: string): boolean {
    return this.#byKey.get(key)?.isConfirmed ?? false;
  }

  #subscribe(name: string): Channel {
    const channel: Channel = { name, keys: new Set(), isConfirmed: false };
    this.#byName.set(name, channel);

    const confirmed = () => {
      channel.isConfirmed = true;
      // A release before this moment was missed.
      this.#listener.subscribed(channel.keys);
    };
    const failed = (error: unknown) => {
      if (!this.#listener.signal.aborted) this.#listener.failed(error);
    };
    this.#send("subscribe", name).then(confirmed, failed);
    return channel;
  }

  /** The channel is forgotten at once, so a new waiter subscribes again, and waits for its own confirmation. */
  #unsubscribe({ name }: Channel): void {
    this.#byName.delete(name);
    // If the server refuses, closing the connection is the only way to end the subscription.
    this.#send("unsubscribe", name).catch(this.#listener.ended);
  }

  #send(verb: Verb, name: string): Promise<void> {
    const timer = after(this.#subscriptions.timeout, this.#listener.ended);
    return this.#subscriptions.send(verb, name).finally(() => clearTimeout(timer));
  }
}

/** Starts a timer that does not keep the process alive. */
function after(delay: number, action: () => void): Timer {
  const timer = setTimeout(action, delay);
  timer.unref?.();
  return timer;
}
