// Decides which origins are served, and answers CORS for those that the application lists.
import { sanitised } from "../base/errors.js";
import { Rejection } from "./rejection.js";

/** Returns the option `origins`, or throws a `TypeError`. Each must be spelt as a browser sends it. */
export function toOrigins(origins: readonly string[] = []): ReadonlySet<string> {
  if (!Array.isArray(origins)) throw new TypeError('origins must be an array, such as ["https://app.example.com"]');
  for (const [index, given] of origins.entries()) {
    const origin = originOf(given);
    if (origin && origin === given) continue;
    const advice = origin ? `write "${origin}"` : 'http or https, a host and any port, with no wildcard or "null"';
    throw new TypeError(`origins[${index}] is not a whole origin: ${advice}`);
  }
  return new Set(origins);
}

function originOf(url: string): string | undefined {
  try {
    return /^https?:\/\/[\w[][\w.:\]-]*$/.exec(new URL(url).origin)?.[0];
  } catch {
    return undefined;
  }
}

/** Answers the preflights of `origins`, and lets them read every response of `endpoint`. */
export function withCors(
  origins: ReadonlySet<string>,
  endpoint: (request: Request) => Promise<Response>,
): (request: Request) => Promise<Response> {
  if (origins.size === 0) return endpoint;
  return async (request) => {
    // `endpoint` explains an argument that is no `Request`.
    const origin = request?.headers?.get?.("Origin") ?? "";
    const isListed = origins.has(origin);
    const response = isListed && isPreflight(request) ? preflight(request) : await endpoint(request);
    response.headers.append("Vary", "Origin");
    if (isListed) {
      response.headers.set("Access-Control-Allow-Origin", origin);
      response.headers.set("Access-Control-Allow-Credentials", "true");
    }
    return response;
  };
}

function isPreflight({ method, headers }: Request): boolean {
  return method === "OPTIONS" && headers.has("Access-Control-Request-Method");
}

function preflight(request: Request): Response {
  const headers = {
    "Access-Control-Allow-Methods": "POST",
    // A listed origin may send any header, but `*` is no wildcard in a request with credentials.
    "Access-Control-Allow-Headers": request.headers.get("Access-Control-Request-Headers") ?? "content-type",
    // Each POST is checked again, so a cached preflight allows nothing.
    "Access-Control-Max-Age": "7200",
    "Cache-Control": "no-store",
    Vary: "Access-Control-Request-Headers",
  };
  return new Response(null, { status: 204, headers });
}

/** Throws a `Rejection` for a POST or preflight from an origin that is neither the endpoint's own nor listed. */
export function checkOrigin(request: Request, origins: ReadonlySet<string>): void {
  if (request.method !== "POST" && !isPreflight(request)) return;
  const origin = request.headers.get("Origin");
  if (origin !== null && origins.has(origin)) return;
  const difference = differenceOf(request, origin);
  if (!difference) return;
  const message = `only pages of the same origin, or of one in \`origins\`, are served: ${difference.rule}`;
  // A page of another origin cannot read the response. The values stay out of it, since `Host` may be internal.
  const cause = new Error(`${message} (Origin: ${quoted(origin)}, ${difference.header})`);
  throw new Rejection(isPreflight(request) && origins.size === 0 ? "method" : "cross_site", message, { cause });
}

/** Browsers send `Sec-Fetch-Site` only to HTTPS and localhost, but `Origin` with every POST. Other clients send neither. */
function differenceOf({ headers, url }: Request, origin: string | null): { rule: string; header: string } | undefined {
  const site = headers.get("Sec-Fetch-Site");
  if (site === "same-origin") return undefined;
  if (site !== null) {
    const rule = "Sec-Fetch-Site is not same-origin, and Origin is not listed";
    return { rule, header: `Sec-Fetch-Site: ${quoted(site)}` };
  }
  const host = headers.get("Host") ?? new URL(url).host;
  // A proxy may have changed the scheme.
  if (origin === null || /^https?:\/\/(.+)/.exec(origin)?.[1] === host) return undefined;
  return {
    rule: "Origin differs from Host, which a proxy must pass on with its port",
    header: `Host: ${quoted(host)}`,
  };
}

function quoted(value: string | null): string {
  return value === null ? "none" : JSON.stringify(sanitised(value.slice(0, 300)));
}
