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
 * limit, and an empty value the default. Throws a `TypeError` for any other value.
 */
export function connectTimeoutIn(url: string): number {
  const value = new URLSearchParams(/\?[^#]*/.exec(url)?.[0]).get("connect_timeout");
  if (!value) return CONNECT_TIMEOUT;

  const [, number, unit] = /^ *(-?[\d.]+) *(m?s)? *$/.exec(value) ?? [];
  const timeout = Number(number) * (unit === "ms" ? 1 : 1_000);
  if (Number.isNaN(timeout)) {
    throw new TypeError(
      "the option `connect_timeout` is malformed: write a number of seconds, or a number with s or ms",
    );
  }
  return toTimerDelay(timeout);
}

/** Rounds a timeout up to what a timer takes. 0 or less means no limit. */
export function toTimerDelay(timeout: number): number {
  return timeout > 0 && timeout < UNLIMITED ? Math.ceil(timeout) : UNLIMITED;
}

/** Tells a request that timed out from one that failed otherwise or was cancelled. */
export function hasTimedOut({ reason }: AbortSignal): boolean {
  return /^(Store|Timeout)Error$/.test(reason?.name);
}
