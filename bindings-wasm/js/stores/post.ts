import { StoreError } from "../base/errors.js";
import { matters, parsed, refuseWithheld, unsupported } from "./address.js";
import { type ServerError, networkError, withServerError } from "./failures.js";
import type { StoreOptions } from "./self-check.js";
import { uncached } from "./uncached.js";

/** Options for a store that is reached over HTTP. */
export interface HttpOptions extends StoreOptions {
  /** Headers to send with every request, such as `Authorization`. */
  headers?: Record<string, string>;
  /** Replaces the global `fetch`. It must pass all options on, and neither cache nor repeat a request. */
  fetch?: typeof globalThis.fetch;
}

/**
 * Reads the address of a store over HTTP, which may also begin in `others`. What `fetch` would refuse is an error here:
 * later it would pass for a store that does not answer. The texts repeat nothing, since an address may hold a secret.
 */
export function httpAddress(url: string, { headers }: HttpOptions, others = ""): URL {
  refuseWithheld(url);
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
export function post(
  url: string,
  json: Uint8Array | string,
  signal: AbortSignal,
  options: HttpOptions,
): Promise<Response> {
  const headers = { "Content-Type": "application/json" };
  const body = typeof json === "string" ? json : new TextDecoder().decode(json);
  return send(url, { method: "POST", headers, body, signal }, options);
}

/** Sends a request, and says what its failure means. */
export async function send(
  url: string,
  request: RequestInit & { headers: Record<string, string> },
  { headers = {}, fetch = globalThis.fetch }: HttpOptions,
): Promise<Response> {
  try {
    return await fetch(url, uncached({ ...request, headers: { ...request.headers, ...headers } }));
  } catch (error) {
    // The `fetch` of a cluster has named the member.
    if (error instanceof StoreError) throw error;
    const { origin, pathname } = new URL(url);
    throw networkError(pathname.includes("@") ? "the store" : origin, error, true, httpSecrets(url, { headers }));
  }
}

/** Returns the parts of a URL and of the headers that may be credentials. */
export function httpSecrets(url: string, { headers = {} }: HttpOptions): string[] {
  const { host, pathname, search, searchParams } = new URL(url);
  const values = [search, ...searchParams.values(), ...Object.values(headers)].map(String);
  const secrets = [...values, ...values.map((value) => value.replace(/^(Bearer|Basic) /i, ""))].filter(
    (one) => one.length > 3,
  );
  if (pathname.length > 1) secrets.push(pathname);
  // In `https://user:123/rest@host`, the host may be the start of a login.
  if (pathname.includes("@")) secrets.push(host, ...host.split(":"));
  return secrets;
}

/** Runs `operation`. If it fails after an error response, adds what `read` finds in that response to its error. */
export async function explained<T>(
  url: string,
  options: HttpOptions,
  read: (response: Response, body: string) => ServerError,
  operation: (options: HttpOptions) => Promise<T>,
): Promise<T> {
  let said: ServerError | undefined;
  const observed: typeof fetch = async (...request) => {
    said = undefined;
    const response = await (options.fetch ?? fetch)(...request);
    if (response.status < 400) return response;
    const body = await response.text();
    said = { ...read(response, body), status: response.status };
    return new Response(body, response);
  };
  try {
    return await operation({ ...options, fetch: observed });
  } catch (error) {
    const isRefusedServer = error instanceof StoreError && error.kind === "unsafe_settings";
    throw isRefusedServer ? error : withServerError(error, said, httpSecrets(url, options));
  }
}
