// The text in which a holder describes itself (adapters/store/src/holder_info.rs).

/** What a holder says about itself. Nothing verifies it. @internal */
export interface HolderDetails {
  host?: string;
  pid?: number;
  label?: string;
  since?: Date;
}

/** @internal */
export const PREFIX = "tenure:1:";

/** The longest host name or label that is kept, in bytes. */
const MAX_TEXT = 255;

/** `since` is in ms since 1970. @internal */
export function encodeRecord(host: string, pid: number, label: string | undefined, since = Date.now()): string {
  const labelled = label === undefined ? "" : `&label=${escaped(label)}`;
  return `${PREFIX}host=${escaped(host)}&pid=${pid}&since=${since}${labelled}`;
}

/** @internal */
export function decodeRecord(text: string): HolderDetails {
  if (!text.startsWith(PREFIX)) return {};
  const fields = new URLSearchParams(text.slice(PREFIX.length).replaceAll("+", "%2B"));
  const [host, pid, since, label] = ["host", "pid", "since", "label"].map((name) => fields.get(name) ?? undefined);
  if (host === undefined || !/^\d{1,10}$/.test(pid ?? "") || !/^\d{1,15}$/.test(since ?? "")) return {};
  const process = !fields.has("ticket") && { pid: Number(pid) };
  return { host, ...process, since: new Date(Number(since)), ...(label !== undefined && { label }) };
}

/** @internal */
export function hostName(): string {
  try {
    return globalThis.process?.getBuiltinModule?.("node:os").hostname() ?? globalThis.location?.hostname ?? "";
  } catch {
    // Deno needs a permission for it.
    return "";
  }
}

function escaped(text: string): string {
  const bytes = new Uint8Array(MAX_TEXT);
  // This writes only whole characters.
  const { written } = new TextEncoder().encodeInto(text, bytes);
  const escape = (byte: number) =>
    String.fromCharCode(byte).replace(/[^\w.-]/, `%${byte.toString(16).toUpperCase().padStart(2, "0")}`);
  return Array.from(bytes.subarray(0, written), escape).join("");
}
