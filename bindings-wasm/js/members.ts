// Composes permits and multi-locks from single leases.
import type { Acquirer } from "./acquirer.js";
import { LeaseDeniedError } from "./errors.js";
import type { HeldLease } from "./held-lease.js";
import { type Parts, forwardAbort, leasesOf } from "./lease-group.js";
import type { LockMember, LockOptions } from "./options.js";

/** With more slots than this, waiting for all of them at once would briefly take every free one. */
const FEW = 8;

/** The longest pause before a multi-lock starts again, in ms. */
const RESTART_PAUSE = 200;

/**
 * Acquires every member or none, in the order of the names' bytes, so that multi-locks cannot deadlock each other.
 * Resolves to `null` if one is busy and `ifAvailable` is set.
 */
export async function acquireMembers(
  acquirer: Acquirer,
  members: readonly LockMember[],
  options: LockOptions,
): Promise<Parts[] | null> {
  for (;;) {
    const held: Parts[] = members.map(({ name }) => ({ name }));
    const stop = new AbortController();
    const unlink = forwardAbort(options.signal, stop);
    const release = () => Promise.all(leasesOf(held).map((lease) => lease.release()));
    try {
      if (await fill(acquirer, members, held, options, stop)) return held;
      await release();
      return null;
    } catch (error) {
      await release();
      const wasLost = stop.signal.aborted && !options.signal?.aborted;
      if (!wasLost) throw error;
      if (options.ifAvailable) throw new LeaseDeniedError(members[0]!.name, "tooLate", { cause: error });
    } finally {
      unlink();
    }
    await new Promise((resolve) => setTimeout(resolve, Math.random() * RESTART_PAUSE));
  }
}

/** Adds the leases to `held`, and returns whether it got all. One that ends meanwhile aborts `stop`. */
async function fill(
  acquirer: Acquirer,
  members: readonly LockMember[],
  held: Parts[],
  given: LockOptions,
  stop: AbortController,
): Promise<boolean> {
  const options = { ...given, signal: stop.signal };
  const sorted = [...members.entries()].toSorted(([, a], [, b]) => compareUtf8(a.name, b.name));
  for (const [index, { name, mode, limit, slotsOnly }] of sorted) {
    const parts = held[index]!;
    const add = (role: "exclusive" | "shared", lease: HeldLease | null | undefined) => {
      if (lease) forwardAbort((parts[role] = lease).signal, stop);
      return lease;
    };
    if (limit !== undefined) {
      const slot = await acquireSlot(acquirer, name, limit, options);
      if (!add("exclusive", slot?.lease)) return false;
      parts.slot = slot!.number;
      if (!slotsOnly && !add("shared", await acquirer.reader(name, options))) return false;
    } else if (mode === "shared") {
      if (!add("shared", await acquirer.reader(name, options))) return false;
    } else if (!add("exclusive", await acquirer.writer(name, options))) return false;
  }
  // Reading a signal checks the lease's clock.
  for (const lease of leasesOf(held)) lease.signal.throwIfAborted();
  return true;
}

interface Slot {
  number: number;
  lease: HeldLease;
}

/** Tries each slot once. If none is free, waits in the semaphore's queue, whose first waiter waits for all slots. */
async function acquireSlot(
  acquirer: Acquirer,
  name: string,
  limit: number,
  options: LockOptions,
): Promise<Slot | null> {
  const first = Math.floor(Math.random() * limit);
  const numbers = Array.from({ length: limit }, (_, offset) => (first + offset) % limit);
  const take = async (number: number, extra: LockOptions) => {
    const lease = await acquirer.plain(`${name}~slot~${number}`, { ...options, ...extra });
    return lease && { number, lease };
  };
  const tryEach = async () => {
    for (const number of numbers) {
      const slot = await take(number, { ifAvailable: true });
      if (slot) return slot;
    }
    return null;
  };
  if (options.ifAvailable) return tryEach();

  // The waits below retry after a failure, or report it if it is permanent.
  const tryQuietly = () => tryEach().catch(() => null);
  const queue = `${name}~queue~${limit}`;
  const found = acquirer.shared.queues.has(queue) ? null : await tryQuietly();
  if (found) return found;
  const turn = (await acquirer.plain(queue, options))!;
  // Each wait has its own signal, because Node warns about more than ten listeners on one.
  const controllers = numbers.map(() => new AbortController());
  const cancel = () => controllers.forEach((controller) => controller.abort(options.signal?.reason));
  let waits: Promise<Slot | null>[] = [];
  let slot: Slot | null = null;
  try {
    if (limit > FEW && (slot = await tryQuietly())) return slot;
    options.signal?.throwIfAborted();
    options.signal?.addEventListener("abort", cancel);
    waits = numbers.map((number, index) => take(number, { signal: controllers[index]!.signal }));
    return (slot = await Promise.race(waits));
  } finally {
    options.signal?.removeEventListener("abort", cancel);
    cancel();
    const spare = waits.map((wait) =>
      wait.then(
        (one) => one !== slot && one?.lease.release(),
        () => false,
      ),
    );
    await Promise.all([turn.release(), ...spare]);
  }
}

/** UTF-8 sorts as code points do, and JavaScript's own comparison does not. */
function compareUtf8(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}
