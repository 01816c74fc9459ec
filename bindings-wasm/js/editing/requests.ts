// Sends `list` and `takeOver`, which an older instance of the endpoint refuses.
import { DIRECT_TIMEOUT } from "../stores/direct-request.js";
import { toHex } from "../runtime/entropy.js";
import { StoreError } from "../base/errors.js";
import type { Store } from "../base/store.js";
import type { HttpStore } from "../stores/http/store.js";
import { MAX_NAMES, type WireLock } from "../stores/http/wire.js";
import { unlessAborted } from "../stores/self-check.js";
import type { Editor } from "./types.js";

/** The bytes of a body that names may fill. */
const MAX_BYTES = 32_000;

/** How often a request is sent in search of a newer instance. Only `list` has a fallback. */
const TRIES = { list: 3, takeOver: 8 };

/** `fallback` marks an answer to `observe`, which overlooks a holder that has published nothing. */
export type Row = WireLock & { fallback?: true };

/** Returns a row for each name. It sends one request at a time, which leaves the browser's connections to saves. */
export async function readRows({ endpoint }: HttpStore, all: string[], stop: AbortSignal): Promise<Row[]> {
  const rows: Row[] = [];
  for (const names of batches(all)) {
    const list = (signal: AbortSignal) => endpoint.ask({ lock: "", signal }, { kind: "list", names }, "listed");
    try {
      const { locks } = await onNewInstance(TRIES.list, () => timed(stop, list));
      if (!Array.isArray(locks) || locks.length !== names.length || !locks.every((lock) => lock?.state)) {
        throw new StoreError({ kind: "unknown" }, "the lock endpoint's list does not match the names");
      }
      rows.push(...locks);
    } catch (error) {
      if (!isFromOldInstance(error)) throw error;
      for (const name of names) rows.push(await timed(stop, (signal) => observe(endpoint, name, signal)));
    }
  }
  return rows;
}

/** Returns a store whose `acquire` takes the lock from `seen`. So the core times, repeats and withdraws a take-over. */
export function takingOver(store: HttpStore, seen: Editor, stop: AbortSignal): Store {
  const ask: Store["ask"] = async (call) => {
    if (call.request.kind !== "acquire") return store.ask(call);
    const [nonce, ttl] = [toHex(call.request.nonce), Math.ceil(call.request.term / 1_000)];
    const request = { kind: "takeOver", nonce, ttl, grant: seen.grant!, token: seen.token! } as const;
    const reply = await onNewInstance(TRIES.takeOver, async () => {
      stop.throwIfAborted();
      return store.endpoint.ask(call, request, "granted", "gone");
    });
    return store.endpoint.accept(call, reply);
  };
  return { ...store, ask };
}

function batches(names: string[]): string[][] {
  const all: string[][] = [];
  let bytes = Infinity;
  for (const name of names) {
    const size = new TextEncoder().encode(JSON.stringify(name)).length + 1;
    if (bytes + size > MAX_BYTES || all.at(-1)!.length === MAX_NAMES) {
      all.push([]);
      bytes = 0;
    }
    all.at(-1)!.push(name);
    bytes += size;
  }
  return all;
}

async function observe(endpoint: HttpStore["endpoint"], lock: string, signal: AbortSignal): Promise<Row> {
  try {
    const reply = await endpoint.ask({ lock, signal }, { kind: "observe" }, "leader", "nobody");
    if (reply.kind !== "leader") return { state: "free", fallback: true };
    return { state: "held", value: reply.value, token: reply.token, fallback: true };
  } catch (error) {
    if (hasCode(error, "denied", "reserved")) return { state: "denied", fallback: true };
    throw error;
  }
}

function onNewInstance<T>(tries: number, send: () => Promise<T>): Promise<T> {
  return send().catch((error: unknown) =>
    tries > 1 && isFromOldInstance(error) ? onNewInstance(tries - 1, send) : Promise.reject(error),
  );
}

/** It calls a list malformed, because that has no `name`. */
function isFromOldInstance(error: unknown): boolean {
  return hasCode(error, "unsupported", "malformed");
}

function hasCode(error: unknown, ...codes: unknown[]): boolean {
  return error instanceof StoreError && codes.includes(error.code);
}

/** Unlike `askDirectly`, this also ends if the application's `fetch` ignores its signal. */
async function timed<T>(stop: AbortSignal, send: (signal: AbortSignal) => Promise<T>): Promise<T> {
  stop.throwIfAborted();
  const signal = AbortSignal.timeout(DIRECT_TIMEOUT);
  const late = () =>
    new StoreError({ kind: "unknown" }, "the lock endpoint did not answer in time", { kind: "unreachable" });
  return unlessAborted(signal, late, send(signal));
}
