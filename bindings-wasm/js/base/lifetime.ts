/// <reference lib="esnext.disposable" preserve="true" />
// What `close` ends: the waits, leases and observers of a manager or a store.
import { ChurningSet } from "./churning.js";
import { VERSION } from "../generated/version.js";

/** What every built-in store has besides the members of `Store`. */
export interface Closable {
  /**
   * Does what `LockManager.close` does, for every manager and election on this store, and then closes the connections
   * that the store opened. A client that you passed in stays open.
   *
   * It is always there, as `() => Promise<void>`. Only this declaration lets it be called, and also lets a variable that
   * starts with a built-in store take any other `Store`.
   */
  close?: any;
}

/** @internal */
export interface Member {
  /** Ends it at once. Resolves when it sends nothing any more. */
  close(): Promise<void> | void;
}

/** It is registered, so that a manager finds it in a store from any other copy of the package. @internal */
export const LIFETIME = Symbol.for("tenure.lifetime");

type Owner = { [LIFETIME]?: Lifetime } | undefined;

/** A Worker's runtime cancels members without notice, so there only this many of the latest are kept. */
const CAPACITY = "Cloudflare" in globalThis ? 1_024 : Infinity;

/** @internal */
export class Lifetime {
  readonly version = VERSION;
  /** A manager's store. */
  readonly store: object | undefined;
  readonly #members = new ChurningSet<Member>();
  readonly #parent: Lifetime | undefined;
  readonly #dispose: (() => unknown) | undefined;
  #isClosed = false;
  #closing: Promise<void> | undefined;

  /** It also ends with that of `store`. `dispose` runs when its members have ended. */
  constructor(store: object | undefined, dispose: (() => unknown) | undefined) {
    this.store = store;
    this.#parent = lifetimeOf(store);
    this.#dispose = dispose;
  }

  get isClosed(): boolean {
    return this.#isClosed || Boolean(this.#parent?.isClosed);
  }

  add(member: Member): void {
    this.#members.add(member);
    if (this.#members.size > CAPACITY) this.#members.delete(this.#members.keys().next().value!);
    this.#parent?.add(member);
  }

  delete(member: Member): void {
    this.#members.delete(member);
    this.#parent?.delete(member);
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return (this.#closing ??= this.#end());
  }

  async #end(): Promise<void> {
    await Promise.all(Array.from(this.#members, (member) => member.close()));
    await this.#dispose?.();
  }
}

/** A manager has one, and so has a built-in store. Throws as `refuseOtherVersion` does. @internal */
export function lifetimeOf(owner: object | undefined): Lifetime | undefined {
  refuseOtherVersion(owner);
  return (owner as Owner)?.[LIFETIME];
}

/** Throws a `TypeError` for a manager or a built-in store of another version, whose internals may differ. @internal */
export function refuseOtherVersion(owner: unknown): void {
  const lifetime = (owner as Owner)?.[LIFETIME];
  if (lifetime && lifetime.version !== VERSION) {
    throw new TypeError(`the store is from another version of Tenure than ${VERSION}: install only one`);
  }
}

/** Adds `close` to a store. `disconnect` closes the connections that it has opened. @internal */
export function closable<Plain extends object>(store: Plain, disconnect?: () => void): Plain & Closable {
  const lifetime = new Lifetime(undefined, disconnect);
  const close = () => lifetime.close();
  // The tag keeps Vue from wrapping the store and its parts in proxies, which have no private fields.
  const members = { [LIFETIME]: lifetime, close, [Symbol.asyncDispose]: close, [Symbol.toStringTag]: "Store" };
  return Object.assign(store, members) as Plain & Closable;
}
