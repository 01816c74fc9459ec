// Keeps every cache from answering a request. Renewals are identical, and a cached one extends nothing at the store.

type Init = RequestInit & { headers: Record<string, string> };

/** Returns `request` with the options that bypass the caches of runtimes, frameworks and proxies. */
export function uncached(request: Init): RequestInit {
  const bypassing = {
    ...request,
    // React answers a repeated GET or HEAD from memory during a render, unless it has a signal.
    signal: request.signal ?? new AbortController().signal,
    // Next.js passes such a request straight on. With `no-store` alone, it throws while it prerenders a page, and caches
    // anyway in a route with `fetchCache = "force-cache"`.
    next: { internal: true },
  };
  // A browser adds the header for proxies itself. Ours would need the server's permission under CORS.
  if (hasCacheOption()) return { ...bypassing, cache: "no-store" };
  if (request.method !== "GET" && request.method !== "HEAD") return bypassing;
  // A negative TTL turns Cloudflare's cache off.
  const cloudflare = { cf: { cacheTtl: -1 } };
  return { ...bypassing, ...cloudflare, headers: { "Cache-Control": "no-cache", ...request.headers } };
}

/** Workers with a compatibility date before 2024-11-11 lack the option `cache`, and throw if it is set. */
function hasCacheOption(): boolean {
  return typeof Request === "function" && "cache" in Request.prototype;
}
