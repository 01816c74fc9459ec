// Hand-over: one process takes a lock, and another extends or releases it.
import { clock } from "../runtime/clock.js";
import { askDirectly } from "../stores/direct-request.js";
import { LeaseLostError, StoreError, closedError, isPermanent } from "../base/errors.js";
import type { ScopeComparison, TicketContents } from "../generated/types.js";
import type { HeldLease } from "../lease/held-lease.js";
import { lifetimeOf } from "../base/lifetime.js";
import type { LockManager } from "../manager/lock-manager.js";
import { wasm } from "../wasm/module.js";
import type { Store } from "../base/store.js";
import { warner } from "../stores/self-check.js";
import { warnOfUnknown } from "../base/unknown-options.js";
import type { Micros } from "../base/vocabulary.js";
import { backendOf } from "./backend.js";
import { Ticket, contentsOf } from "./ticket.js";

export interface TicketOptions {
  /** Ends the wait for the store. The request may still take effect. */
  signal?: AbortSignal | undefined;
}

export interface ExtendOptions extends TicketOptions {
  /** In ms. Default: the `ttl` with which the lock was acquired. */
  ttl?: number | undefined;
}

/**
 * Stops holding and renewing the lease, and leaves it in the store for the process that gets the ticket. It lasts until
 * one TTL after its grant or its last renewal, unless it is extended. Nothing here releases it afterwards.
 *
 * It waits for a renewal in flight. After an error the lease is unchanged: `StoreError` means that the store or the last
 * renewal failed, and `NotSupportedError` that it is not a plain exclusive lock on a store with tickets.
 */
export async function detach(lease: HeldLease): Promise<Ticket> {
  if (typeof lease?.check !== "function") throw new TypeError("detach() takes a lease");
  const refused = notPlain(lease);
  if (refused) {
    throw new DOMException(`${refused} cannot be detached: tickets are for plain exclusive locks`, "NotSupportedError");
  }
  const backend = backendOf(lease.store);
  lease.check();
  const scope = await retrying(backend.scope, undefined);
  const record = lease.store.ticketRecorder?.(lease.name, lease.grantedToken);
  const step = await lease.detach();
  if (step.kind === "detached") {
    await record?.();
    return new Ticket(wasm().ticket_write({ name: lease.name, scope, grant: step.grant }));
  }
  lease.check();
  const message = "cannot detach the lease: its last renewal failed or was not answered";
  throw new StoreError({ kind: "unknown" }, message, { kind: "unreachable" });
}

/**
 * Makes a detached lease last for at least `ttl` from now, and resolves to the ms for which it can be relied on. It never
 * shortens a lease. Rejects with `LeaseLostError` if the lease has ended, and with a `TypeError` if the ticket is
 * malformed or from another store. A failed request is retried for 5 s, and at least once.
 */
export async function extend(
  store: Store | LockManager,
  ticket: Ticket | string,
  options: ExtendOptions = {},
): Promise<number> {
  const contents = contentsOf(ticket);
  if (typeof options !== "object") throw new TypeError("the options are an object: write { ttl: 60_000 }");
  warnOfUnknown(options, ["ttl", "signal"], warner({}));
  const asked = options.ttl === undefined ? undefined : Math.max(Number(options.ttl) * 1_000, 0) || 0;
  const ttl: Micros | undefined = wasm().ticket_ttl(contents, asked);
  if (ttl === undefined) throw new RangeError("ttl is in ms, and must be between 1 ms and 365 days");
  const left = await redeem(storeOf(store, contents), contents, ttl, options.signal);
  if (left === undefined) throw new LeaseLostError(contents.name, "gone");
  return Math.floor(left / 1_000);
}

/**
 * Releases a detached lease, and never a later holder's. Resolves to `false` if it had already ended, so that another
 * holder may have overlapped with the work. Other errors are as for `extend`.
 */
export async function release(
  store: Store | LockManager,
  ticket: Ticket | string,
  { signal: caller }: TicketOptions = {},
): Promise<boolean> {
  const contents = contentsOf(ticket);
  const target = storeOf(store, contents);
  if ((await redeem(target, contents, undefined, caller)) === undefined) return false;
  const request = { kind: "release", nonce: contents.grant.nonce } as const;
  await retrying((signal) => target.ask({ lock: contents.name, request, signal, hint() {} }), caller);
  return true;
}

function notPlain(lease: HeldLease): string | undefined {
  if ("done" in lease) return "a lease with a period";
  if ("proclaim" in lease) return "a leadership";
  if (typeof lease.detach !== "function") return "a reader, a permit or a lease on several locks";
  return lease.hasTimeLimit ? "a lease with a time limit (atMost)" : undefined;
}

function storeOf(given: Store | LockManager, { name }: TicketContents): Store {
  const lifetime = lifetimeOf(given);
  if (lifetime?.isClosed) throw closedError(name);
  return (lifetime?.store ?? given) as Store;
}

/** Checks the ticket's scope, and extends its grant. Returns the time left, unless the lease has ended. */
async function redeem(
  store: Store,
  { name, scope, grant }: TicketContents,
  ttl: Micros | undefined,
  caller: AbortSignal | undefined,
): Promise<Micros | undefined> {
  const backend = backendOf(store);
  const compared: ScopeComparison = wasm().ticket_compare(await retrying(backend.scope, caller), scope);
  const foreign = `the ticket is from another store (${compared.theirs}) than this one (${compared.ours})`;
  if (!compared.accepted) throw new TypeError(foreign);
  let sent = 0;
  const remaining = await retrying(
    (signal) => ((sent = clock.now()), backend.extend(name, grant, ttl, signal)),
    caller,
  );
  if (remaining !== undefined) return wasm().ticket_time_left(grant, remaining, clock.now() - sent);
  if (compared.elsewhere) throw new TypeError(`${foreign}, or else both are one server and the lease has ended`);
  return undefined;
}

async function retrying<T>(send: (signal: AbortSignal) => Promise<T>, caller: AbortSignal | undefined): Promise<T> {
  const started = clock.now();
  for (let attempts = 1; ; attempts++) {
    try {
      return await askDirectly(send, caller);
    } catch (error) {
      const pause: Micros | undefined = wasm().ticket_retry_pause(attempts, clock.now() - started);
      if (!(error instanceof StoreError) || isPermanent(error) || pause === undefined) throw error;
      await new Promise((resolve) => setTimeout(resolve, pause / 1_000));
    }
  }
}
