// What is known about holders, and the text in which they describe themselves (adapters/store/src/holder_info.rs).
import type { FoundGrant } from "../generated/types.js";
import type { Token } from "../vocabulary.js";

/** One holder of a lock. The last four fields are what it said about itself, and nothing verifies them. */
export interface Holder {
  /** The token for `breakLock`. A waiting writer and another project's client have none. */
  token?: Token;
  /** The time until the lease expires unless it is renewed, in ms. */
  remaining?: number;
  host?: string;
  /** A detached lease has none. */
  pid?: number;
  label?: string;
  since?: Date;
}

/** A lock and its holders. It may be out of date when it arrives. */
export interface LockStatus {
  name: string;
  held: boolean;
  /** Whether the holders are readers. */
  shared: boolean;
  holders: Holder[];
  /** A sentence for each key that blocks the lock and may be application data. */
  warnings: string[];
  /** A writer that waits for the lock and holds off new readers. `list` shows it as the lock `NAME~turnstile`. */
  waitingWriter?: Holder;
}

/** @internal */
export const PREFIX = "tenure:1:";

/** The longest host name or label that is kept, in bytes. */
const MAX_TEXT = 255;

/** @internal */
export function lockStatus(name: string, shared: boolean, grants: FoundGrant[]): LockStatus {
  const held = grants.length > 0;
  return { name, held, shared: shared && held, holders: grants.map(toHolder), warnings: [] };
}

/** @internal */
export function encodeRecord(host: string, pid: number, label: string | undefined): string {
  const labelled = label === undefined ? "" : `&label=${escaped(label)}`;
  return `${PREFIX}host=${escaped(host)}&pid=${pid}&since=${Date.now()}${labelled}`;
}

/** Returns the record of the same lease, once it belongs to a ticket and no longer to a process. @internal */
export function asDetached(record: string): string {
  return `${record.replace(/&pid=\d+/, "&pid=0")}&ticket=1`;
}

function escaped(text: string): string {
  const bytes = new Uint8Array(MAX_TEXT);
  // This writes only whole characters.
  const { written } = new TextEncoder().encodeInto(text, bytes);
  const escape = (byte: number) =>
    String.fromCharCode(byte).replace(/[^\w.-]/, `%${byte.toString(16).toUpperCase().padStart(2, "0")}`);
  return Array.from(bytes.subarray(0, written), escape).join("");
}

function toHolder({ token, remaining, record }: FoundGrant): Holder {
  return {
    ...(token !== undefined && { token }),
    ...(remaining !== undefined && { remaining: Math.ceil(remaining / 1_000) }),
    ...decodeRecord(new TextDecoder().decode(record)),
  };
}

function decodeRecord(text: string): Holder {
  if (!text.startsWith(PREFIX)) return {};
  const fields = new URLSearchParams(text.slice(PREFIX.length).replaceAll("+", "%2B"));
  const [host, pid, since, label] = ["host", "pid", "since", "label"].map((name) => fields.get(name) ?? undefined);
  if (host === undefined || !/^\d{1,10}$/.test(pid ?? "") || !/^\d{1,15}$/.test(since ?? "")) return {};
  const process = !fields.has("ticket") && { pid: Number(pid) };
  return { host, ...process, since: new Date(Number(since)), ...(label !== undefined && { label }) };
}
