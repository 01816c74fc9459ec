// Tells the errors that PostgreSQL has sent from those of the client library and the network.

/** The SQLSTATE of a wait that has exceeded `lock_timeout`. @internal */
export const LOCKED = "55P03";

/** @internal */
export function isServerError(error: unknown): error is { code: string; message?: string } {
  const { code, syscall } = Object(error) as Record<string, string | undefined>;
  return !syscall && /^[\dA-Z]{2}[\dP][\dA-Z]{2}$/.test(code ?? "");
}

/** Returns whether the server has given up on a lock. @internal */
export function isLockTimeout(error: unknown): boolean {
  return isServerError(error) && error.code === LOCKED;
}
