// `lease.fenced`: one transaction under a lease that stays held.
import type { HeldLease } from "../lease/held-lease.js";
import type { LeaseGroup } from "../lease/lease-group.js";
import { toArguments, toSettings } from "./arguments.js";
import { Call } from "./call.js";
import { openBlocks } from "./enclosing.js";
import { Holder } from "./holder.js";

/** @internal */
export async function fencedOfLease(lease: HeldLease | LeaseGroup, args: unknown[]): Promise<unknown> {
  const holder = Holder.forCall(lease);
  const given = toArguments(args);
  const settings = toSettings(given);

  // The block of another lease is only waited for, like any other holder's.
  const enclosing = openBlocks().filter(({ caller }) => caller === holder || !(caller instanceof Holder));
  return new Call(holder, settings, enclosing).run(given.block);
}
