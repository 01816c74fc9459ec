// Executes a checked request of an authorised user at the store.
import { DIRECT_TIMEOUT } from "../stores/direct-request.js";
import { StoreError } from "../base/errors.js";
import type { WireReply } from "../stores/http/wire.js";
import type { Micros, Nonce, Reply, Request } from "../base/vocabulary.js";
import type { Held } from "./backend.js";
import type { Context } from "./context.js";
import type { NamedRequest } from "./message.js";
import { storeNonce } from "./nonces.js";
import { observe } from "./observation.js";
import { eraseHolder, recordHolder } from "./recording.js";
import { takeOver } from "./take-over.js";
import type { User } from "./user.js";

/** A lock that may be held, by any nonce. */
const UNKNOWN: Held = {};

export async function execute(request: NamedRequest, name: string, user: User, context: Context): Promise<WireReply> {
  if (request.kind === "observe") return observe(name, context);
  if (request.kind === "takeOver") return takeOver(request, name, user, context);
  const { store, backend } = context;
  const nonce = await storeNonce(user.id, name, request.nonce);
  // This does not wait for a slow connect, after which the page may have given up.
  const signal = AbortSignal.timeout(DIRECT_TIMEOUT);
  // The page's next request may reach another instance, so the store must remember nothing for it.
  const ask = (asked: Request) =>
    store.ask({ lock: name, request: asked, signal, hint() {}, finished: AbortSignal.abort() });

  if (request.kind === "acquire") {
    // Only the request that makes a grant may mark it, and the store's reply does not tell a repeat.
    const before = context.allowTakeOver ? await readBefore(name, nonce, signal, context) : UNKNOWN;
    if (before?.grant && before.grant.nonce !== nonce) return { kind: "busy" };
    const reply = await ask({ kind: "acquire", nonce, term: request.ttl * 1_000, block: false });
    const record = { user, takeable: before === undefined };
    if (reply.kind === "granted") await recordHolder({ name, nonce, token: reply.token }, record, request.ttl, context);
    return toWire(reply);
  }
  if (request.kind === "release") {
    const reply = await ask({ kind: "release", nonce });
    // This follows the release, so that no late request can write the record or the value again.
    await eraseHolder(name, nonce, context);
    return toWire(reply);
  }
  const grant = { name, nonce, token: BigInt(request.token) };
  if (request.kind === "publish") {
    const published = { edition: request.edition, value: user.value ?? request.value };
    return { kind: (await backend.publish(grant, published, signal)) ? "published" : "gone" };
  }
  // Every store renews by the nonce alone, which a repeated acquire may have given a newer token than the page's.
  if (!(await backend.holds(grant, signal))) return { kind: "gone" };
  const reply = await ask({ kind: "renew", nonce, term: request.ttl * 1_000 });
  // A missing record is written without the mark, because another endpoint may have made the grant.
  if (backend.expires) await recordHolder(grant, { user, takeable: false }, request.ttl, context);
  return toWire(reply);
}

/** Returns `undefined` only if `nonce` has no grant. A failure is only reported. */
function readBefore(name: string, nonce: Nonce, signal: AbortSignal, { backend, report }: Context) {
  const read = backend.readOwn?.(name, nonce, signal) ?? backend.read([name], signal).then(([held]) => held);
  return read.catch((error: unknown) => (report(error), UNKNOWN));
}

/** `busy` omits the remaining TTL, which may be that of a Redis key that is no lock. */
function toWire(reply: Reply): WireReply {
  const { kind } = reply;
  if (kind === "busy" || kind === "gone" || kind === "released") return { kind };
  if (kind === "renewed") return { kind, ttl: toMilliseconds(reply.term) };
  if (kind === "granted" && reply.promise.kind === "term") {
    return { kind, token: `${reply.token}`, ttl: toMilliseconds(reply.promise.term) };
  }
  throw new StoreError({ kind: "unknown" }, `the store gave the unexpected reply "${kind}"`);
}

function toMilliseconds(time: Micros): number {
  return Math.floor(time / 1_000);
}
