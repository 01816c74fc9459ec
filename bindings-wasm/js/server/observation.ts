// What pages may see of locks.
import { DIRECT_TIMEOUT } from "../stores/direct-request.js";
import { isPermanent } from "../base/errors.js";
import type { Store } from "../base/store.js";
import type { WireLock, WireReply } from "../stores/http/wire.js";
import type { Held, IfForbidden } from "./backend.js";
import { mapBounded } from "./bounded.js";
import type { Context } from "./context.js";
import { grantId } from "./nonces.js";
import { readRecord } from "./record.js";
import type { User } from "./user.js";

export async function observe(name: string, context: Context): Promise<WireReply> {
  let [held] = await read([name], context, readLeader);
  // Another client may have published what a list omits.
  if (held && !held.grant) held = await readLeader(context.store, name, AbortSignal.timeout(DIRECT_TIMEOUT));
  // An election's first edition is 1.
  const { edition = 0, value = held && readRecord(held)?.user.value } = held?.published ?? {};
  if (!held?.grant || value === undefined) return { kind: "nobody" };
  const { nonce, token } = held.grant;
  const remaining = held.remaining && Math.max(Math.floor(held.remaining / 1_000), 0);
  return { kind: "leader", grant: await grantId(nonce), token: `${token}`, edition, value, remaining };
}

/** The store is not asked about a name for which `userOf` returns no user. */
export async function list(
  names: string[],
  userOf: (name: string) => Promise<User | undefined>,
  context: Context,
): Promise<WireReply> {
  const users = new Map(await mapBounded([...new Set(names)], async (name) => [name, await userOf(name)] as const));
  const allowed = [...users.keys()].filter((name) => users.get(name));
  const ifForbidden = (error: unknown) => (context.report(error), { forbidden: true });
  const found = allowed.length > 0 ? await read(allowed, context, readLock, ifForbidden) : [];
  const locks = names.map((name) => describe(found[allowed.indexOf(name)], users.get(name), context));
  return { kind: "listed", locks: await Promise.all(locks) };
}

async function describe(held: Held | undefined, user: User | undefined, context: Context): Promise<WireLock> {
  if (!user || held?.forbidden) return { state: "denied" };
  if (!held) return { state: "free" };
  const record = readRecord(held);
  const takeable = context.allowTakeOver && record?.takeable && held.grant;
  return {
    state: "held",
    value: record?.user.value ?? held.published?.value,
    own: record?.user.id === user.id || undefined,
    ...(takeable && { grant: await grantId(takeable.nonce), token: `${takeable.token}` }),
  };
}

/** The table of records may be missing or closed. Each grant reports that. */
function read(names: string[], { store, backend }: Context, withoutRecord: typeof readLock, ifForbidden?: IfForbidden) {
  const signal = AbortSignal.timeout(DIRECT_TIMEOUT);
  return backend.read(names, signal, ifForbidden).catch((error: unknown) => {
    if (!isPermanent(error)) throw error;
    return mapBounded(names, (name) => withoutRecord(store, name, signal));
  });
}

async function readLock(store: Store, name: string, signal: AbortSignal): Promise<Held | undefined> {
  return (await store.isTaken!(name, { signal })) ? { ...(await readLeader(store, name, signal)) } : undefined;
}

async function readLeader(store: Store, name: string, signal: AbortSignal): Promise<Held | undefined> {
  const seen = await store.leaders!.look(name, signal);
  if (!seen) return undefined;
  const { nonce, token, edition } = seen.leader;
  return { grant: { name, nonce, token }, remaining: seen.remaining, published: { edition, value: seen.value } };
}
