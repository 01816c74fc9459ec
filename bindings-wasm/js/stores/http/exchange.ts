// Sends one request to a lock endpoint. The response may also come from a proxy, a login page or a cache.
import { entropy, toHex } from "../../runtime/entropy.js";
import { StoreError, type StoreErrorKind } from "../../base/errors.js";
import type { Failure } from "../../base/vocabulary.js";
import { httpKind, serverText } from "../failures.js";
import { type HttpOptions, send } from "../post.js";
import { VERSION, type WireError, type WireReply, type WireRequest } from "./wire.js";

type Received = (WireReply | WireError) & { tenure?: number; id?: string };

/** Options for `http()`. */
export interface HttpStoreOptions extends HttpOptions {
  /** As in `fetch`. `"include"` sends cookies to an endpoint on another origin, whose `origins` must list the page's. */
  credentials?: "omit" | "same-origin" | "include" | undefined;
}

/** The longest `Retry-After` that is honoured, in s. */
const MAX_RETRY_AFTER = 60;

export async function exchange(
  url: string,
  name: string,
  request: WireRequest,
  signal: AbortSignal,
  options: HttpStoreOptions,
): Promise<WireReply> {
  const id = toHex(entropy());
  const body = JSON.stringify({ tenure: VERSION, id, name: request.kind === "list" ? undefined : name, ...request });
  const headers = { "content-type": "application/json" };
  const credentials = options.credentials && { credentials: options.credentials };
  const init = { method: "POST", headers, body, signal, redirect: "manual", ...credentials } as const;
  const response = await send(url, init, options);
  const reply: Received = Object(await response.json().catch(() => {}));
  if (reply.tenure === undefined) throw foreignError(response, request);
  // The endpoint may refuse a request before it has read the ID.
  if (reply.id !== id && (reply.id !== undefined || reply.kind !== "error")) {
    throw new StoreError({ kind: "unknown" }, "the lock endpoint's response is for another request: do not cache it");
  }
  if (reply.kind !== "error") return reply;
  const { failure: kind, permanent, message, code } = reply;
  const failure: Failure = kind === "refused" ? { kind, permanent } : { kind: kind === "notSent" ? kind : "unknown" };
  const text = `the lock endpoint said: ${serverText(`${message}`, [])}`;
  throw new StoreError(failure, text, {
    kind: permanent && code === "store" ? "other" : httpKind(response.status),
    code,
  });
}

/** Classifies a response that the endpoint did not write. */
function foreignError({ status, type, headers }: Response, request: WireRequest): StoreError {
  const error = (failure: Failure, text: string, kind: StoreErrorKind = httpKind(status)) =>
    new StoreError(failure, `the lock endpoint's URL ${text}`, { kind, code: `${status}` });
  const refused = { kind: "refused", permanent: true } as const;
  const text = `answered with HTTP status ${status}`;
  if (type === "opaqueredirect" || (status >= 300 && status < 400)) {
    return error(refused, "redirects: log in again, or use the final URL", "authentication");
  }
  if (status === 429) {
    // A holder must not wait beyond its lease.
    const seconds = request.kind === "renew" ? 0 : Number(headers.get("Retry-After"));
    const retryAfter = seconds >= 1 ? Math.min(Math.ceil(seconds), MAX_RETRY_AFTER) * 1e6 : undefined;
    return error({ kind: "refused", permanent: false, retryAfter }, text);
  }
  if (status === 404 || status === 405) return error(refused, `${text}: mount the endpoint there`, "invalid_address");
  if (status >= 400 && status < 500 && status !== 408) return error(refused, text);
  return error({ kind: "unknown" }, `${text}, but without a reply of the endpoint`);
}
