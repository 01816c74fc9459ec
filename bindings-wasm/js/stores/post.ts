import { StoreError } from "../errors.js";
import { matters, parsed, unsupported } from "./address.js";
import { redacted } from "./redact.js";
import type { StoreOptions } from "./self-check.js";

/** Options for a store that is reached over HTTP. */
export interface HttpOptions extends StoreOptions {
  /** Headers to send with every request, such as `Authorization`. */
  headers?: Record<string, string>;
  /** Replaces the global `fetch`. */
  fetch?: typeof globalThis.fetch;
}

/**
 * Reads the address of a store over HTTP, which may also begin in `others`. What `fetch` would refuse is an error here:
 * later it would pass for a store that does not answer. The texts repeat nothing, since an address may hold a secret.
 */
export function httpAddress(url: string, { headers }: HttpOptions, others = ""): URL {
  if (!/^\s*https?:/i.test(url)) throw new TypeError(`the address of this store begins with https://${others}`);
  const address = parsed(url);
  if (address.username || address.password) {
    throw new TypeError("over HTTP an address has no user and password: give an Authorization header");
  }
  for (const [name, value] of address.searchParams) {
    // The query is sent to the server, so a name such as `api_key` is a credential and not a TLS key.
    if (matters(name.replace(/(?<![a-z])key$/i, "")))
      throw unsupported(name, value, "a store over HTTP cannot honour it");
  }
  try {
    new Headers(headers);
  } catch {
    throw new TypeError("HTTP does not take a header or the token of this store: is there a line end in it?");
  }
  return address;
}

/** Posts JSON. */
export function post(url: string, body: Uint8Array, signal: AbortSignal, options: HttpOptions): Promise<Response> {
  const headers = { "Content-Type": "application/json" };
  return send(url, { method: "POST", headers, body: new TextDecoder().decode(body), signal }, options);
}

/** Sends a request, and says what its failure means. */
export async function send(
  url: string,
  request: RequestInit & { headers: Record<string, string> },
  { headers = {}, fetch = globalThis.fetch }: HttpOptions,
): Promise<Response> {
  try {
    return await fetch(url, { ...request, headers: { ...request.headers, ...headers } });
  } catch (error) {
    const { origin, host, pathname, search, searchParams } = new URL(url);
    // In `https://user:123/rest@host`, the host may be the start of a login.
    const ambiguous = pathname.includes("@");
    const secrets = [search, ...searchParams.values(), ...Object.values(headers)]
      .map(String)
      .filter((one) => one.length > 3);
    if (pathname.length > 1) secrets.push(pathname);
    if (ambiguous) secrets.push(host, ...host.split(":"));
    const cause = request.signal?.aborted && error === request.signal.reason ? error : redacted(error, secrets);
    const kind = neverSent(error) ? "notSent" : "unknown";
    throw new StoreError({ kind }, `no answer from ${ambiguous ? "the store" : origin}`, { cause });
  }
}

/** Node tells when there was no connection; a browser tells nothing. */
function neverSent(error: unknown): boolean {
  const { cause } = Object(error) as { cause?: { code?: string } };
  return ["ECONNREFUSED", "ENOTFOUND", "EAI_AGAIN"].includes(cause?.code ?? "");
}
