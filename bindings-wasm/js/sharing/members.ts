// Composes permits and multi-locks from single leases.
import { planAccess } from "../wasm/access.js";
import type { Acquirer } from "../waiting/acquirer.js";
import { admit } from "../waiting/admission.js";
import { LeaseDeniedError } from "../base/errors.js";
import type { Access, Hold } from "../generated/types.js";
import type { HeldLease } from "../lease/held-lease.js";
import { type Parts, forwardAbort, leasesOf } from "../lease/lease-group.js";
import { wasm } from "../wasm/module.js";
import type { LockMember } from "../base/options.js";
import type { PartOptions } from "../lease/owner.js";
import { isPageLeft } from "../runtime/page.js";
import { acquirePermit } from "./permits.js";

/** The longest pause before a multi-lock starts again, in ms. */
const RESTART_PAUSE = 200;

/** The pause of a reader that has waited for a local place, in ms. The store has no queue for other clients' readers. */
const READER_PAUSE = 20;

/**
 * Acquires every member or none, in the order of the names' bytes, so that multi-locks cannot deadlock each other.
 * Resolves to `null` if one is busy and `ifAvailable` is set.
 */
export async function acquireMembers(
  acquirer: Acquirer,
  members: readonly LockMember[],
  options: PartOptions,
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
      const wasLeft = isPageLeft();
      const released = release();
      // After an abort, the acquisition waits for it, within a bound.
      if (!options.signal?.aborted) await released;
      const wasLost = stop.signal.aborted && !options.signal?.aborted;
      if (!wasLost) throw error;
      if (options.ifAvailable && !wasLeft) throw new LeaseDeniedError(members[0]!.name, "tooLate", { cause: error });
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
  given: PartOptions,
  stop: AbortController,
): Promise<boolean> {
  const options = { ...given, signal: stop.signal };
  const sorted = [...members.entries()].toSorted(([, a], [, b]) => compareUtf8(a.name, b.name));
  for (const [index, member] of sorted) {
    const parts = held[index]!;
    const add = (role: "exclusive" | "shared", lease: HeldLease | null | undefined) => {
      if (lease) forwardAbort((parts[role] = lease).signal, stop);
      return lease;
    };
    const { slots, hold } = planAccess(acquirer.store, toAccess(member));
    if (slots) {
      const slot = await acquirePermit(acquirer, member.name, slots, hold, options);
      if (!slot) return false;
      add(slot.token ? "shared" : "exclusive", slot.lease);
      if (slot.hold) add("shared", slot.hold);
      parts.slot = slot.number;
      parts.slotToken = slot.token;
    } else if (hold) {
      const isListed = hold.kind === "shared" && acquirer.store.sharing!.hasReaderList;
      const holding = isListed
        ? joinReaders(acquirer, member.name, hold, options)
        : acquirer.hold(member.name, hold, options);
      if (!add(hold.kind, await holding)) return false;
    }
  }
  // Reading a signal checks the lease's clock.
  for (const lease of leasesOf(held)) lease.signal.throwIfAborted();
  return true;
}

/** Acquires a shared hold, once the store's list has room for the local readers that hold it or ask for it. */
async function joinReaders(
  acquirer: Acquirer,
  name: string,
  hold: Hold,
  options: PartOptions,
): Promise<HeldLease | undefined> {
  const plan = {
    name,
    key: `readers ${name}`,
    limit: wasm().max_limit(),
    listed: { name, role: { shared: true } },
    writerAhead: acquirer.queues.get(name)?.lastWriter,
    async ask(attemptOptions: PartOptions, hasWaited: boolean) {
      if (hasWaited) await new Promise((resolve) => setTimeout(resolve, READER_PAUSE));
      const lease = await acquirer.hold(name, hold, attemptOptions);
      return lease && { lease };
    },
  };

  const found = await admit(acquirer, plan, options);
  return found?.lease;
}

function toAccess({ mode = "exclusive", limit, slotsOnly }: LockMember): Access {
  return limit === undefined ? { kind: mode } : { kind: "permit", limit, slotsOnly: Boolean(slotsOnly) };
}

/** UTF-8 sorts as code points do, and JavaScript's own comparison does not. */
export function compareUtf8(a: string, b: string): number {
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  return (a.codePointAt(at) ?? -1) - (b.codePointAt(at) ?? -1);
}
