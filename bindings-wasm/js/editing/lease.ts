// The lease of one turn, and the saves in flight under it. The core's machine does all of its timing.
import { toTiming } from "../lease/arguments.js";
import { Driver, type DriverEvent, type Listener } from "../lease/driver.js";
import { electing } from "../wasm/election-protocol.js";
import { entropy } from "../runtime/entropy.js";
import { LeaseDeniedError, closedError } from "../base/errors.js";
import { deferred } from "../lease/held-lease.js";
import { type Lifetime, lifetimeOf } from "../base/lifetime.js";
import type { AnyRequest } from "../wasm/protocol.js";
import type { HttpStore } from "../stores/http/store.js";
import type { Token } from "../base/vocabulary.js";
import { takingOver } from "./requests.js";
import { Saves } from "./saves.js";
import type { Editor } from "./types.js";

/** It is not called after `end`. */
interface Owner {
  granted(token: Token): void;
  ended(reason: "busy" | "lost" | "failed", error?: Error): void;
}

/** Durations are in ms. */
interface Times {
  ttl: number | undefined;
  driftPpm: number | undefined;
  saveTimeout: number;
}

export class TurnLease implements Listener {
  token: Token | undefined;
  readonly saves: Saves;
  readonly #driver: Driver;
  readonly #lifetime: Lifetime;
  readonly #cleanedUp = deferred<void>();
  readonly #ended = new AbortController();
  #owner: Owner | undefined;
  #isStarted = false;

  /** With `seen`, it is a take-over. Throws if `ttl` is too short, or the store is closed. */
  constructor(store: HttpStore, name: string, times: Times, seen: Editor | undefined, owner: Owner) {
    this.saves = new Saves(times.saveTimeout);
    this.#lifetime = lifetimeOf(store)!;
    if (this.#lifetime.isClosed) throw closedError(name);
    // An election, because an older instance of the endpoint shows only a holder that has published.
    const protocol = electing(seen ? takingOver(store, seen, this.#ended.signal) : store, store.leaders!, () => "");
    this.#driver = new Driver(protocol, name, toTiming(times, {}), this);
    this.#owner = owner;
    this.#lifetime.add(this);
  }

  acquire(): void {
    this.#isStarted = true;
    this.#driver.handle({ kind: "acquire", entropy: entropy(), wait: { kind: "once" } });
  }

  /** Reports a loss for which no timer has run yet, as in a tab that was frozen. */
  checkClock(): void {
    if (this.token === undefined) return;
    if (this.#driver.held()) this.#driver.warnIfDue();
    else this.#driver.handle({ kind: "tick" });
  }

  /** Releases, unless that could overtake a save. Resolves when the release was answered, or has failed once. */
  end(): Promise<void> {
    this.#owner = undefined;
    this.#ended.abort();
    this.#driver.unref();
    if (this.saves.mayArrive || !this.#isStarted) this.#driver.abandon();
    else this.#driver.handle({ kind: this.token === undefined ? "cancel" : "release" });
    this.saves.forget();
    return this.#cleanedUp.promise;
  }

  /** As for any lease, closing the store does not release it. */
  close(): void {
    this.#driver.abandon();
    this.#owner?.ended("failed", closedError(this.#driver.lock));
  }

  event(event: DriverEvent): void {
    if (event.kind === "acquired") this.#owner?.granted((this.token = event.token));
    if (event.kind === "stopping" || event.kind === "lost") this.#owner?.ended("lost");
    if (event.kind === "closed") this.#cleanedUp.resolve();
    if (event.kind !== "denied") return;
    const { lock, lastError: cause } = this.#driver;
    if (event.reason.kind === "busy") this.#owner?.ended("busy");
    else this.#owner?.ended("failed", new LeaseDeniedError(lock, event.reason.kind, { cause }));
  }

  replied(): void {}

  failed(_: unknown, { kind }: AnyRequest): void {
    if (kind === "release") this.#cleanedUp.resolve();
  }

  stopped(): void {
    this.#lifetime.delete(this);
    this.#cleanedUp.resolve();
  }
}
