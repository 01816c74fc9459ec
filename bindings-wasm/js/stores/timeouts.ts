// The timeouts that all network stores share. Times are in ms.

/**
 * The default limit for a connect, with its name look-up, handshake and self-check. It does not depend on the TTL. A
 * connect outlasts the request that began it, for a later attempt to use, and keeps the process alive until it ends.
 */
export const CONNECT_TIMEOUT = 15_000;

/** How long a connection is idle before TCP keepalives start. */
export const KEEPALIVE = 15_000;

/** How long one address or member may be silent before the next one is tried as well. */
export const STAGGER = 250;

/** The longest delay that a timer takes: 24 days. */
const UNLIMITED = 2 ** 31 - 1;

/**
 * Reads a URL's `connect_timeout`: seconds, or a number with the unit `ms` or `s`. As in libpq, 0 or less means no
 * limit. Any other value may be meant for another client, and leaves the default.
 */
export function connectTimeoutIn(url: string): number {
  const [, number, unit] = /[?&]connect_timeout=(-?\d*\.?\d+)(m?s)?(&|#|$)/.exec(url) ?? [];
  if (!number) return CONNECT_TIMEOUT;
  const timeout = Math.ceil(Number(number) * (unit === "ms" ? 1 : 1_000));
  return timeout > 0 && timeout < UNLIMITED ? timeout : UNLIMITED;
}

/** Tells a request that timed out from one that failed otherwise or was cancelled. */
export function hasTimedOut({ reason }: AbortSignal): boolean {
  return /^(Store|Timeout)Error$/.test(reason?.name);
}
