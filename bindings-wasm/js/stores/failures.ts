// Builds the errors of stores: their kind, whether a retry can help, and text without secrets.
import { AccessDenied, StoreError, type StoreErrorKind, printable } from "../base/errors.js";
import { redacted } from "./redact.js";

/** The most characters of a server's text that a message quotes. */
const QUOTE_LIMIT = 500;

/** A handshake that fails for one of these reasons fails again. Deno and workerd give no code. */
const TLS_FAILURE =
  /CERT|UNABLE_TO_VERIFY|UNKNOWN_CA|WRONG_VERSION_NUMBER|HANDSHAKE_FAILURE|PROTOCOL_VERSION|PACKET_LENGTH|certificate|does not support SSL/;

/** These happen before a connection exists. */
const NOT_CONNECTED = /^(ECONNREFUSED|ConnectionRefused|ENOTFOUND|EAI_AGAIN|ENOENT)$/;

/** Returns the error for a request that was not executed and that a retry cannot fix. */
export function permanent(kind: StoreErrorKind, message: string): StoreError {
  return new StoreError({ kind: "refused", permanent: true }, message, { kind });
}

/** Returns the error for a request that timed out. `sent` says whether it may have been executed. */
export function timedOut(server: string, sent: boolean): StoreError {
  const message = sent ? `no answer from ${server} in time` : `no connection to ${server} in time`;
  return new StoreError({ kind: sent ? "unknown" : "notSent" }, message, { kind: "unreachable" });
}

/** Classifies an error of a socket, of `fetch` or of a client library. */
export function networkError(server: string, error: unknown, sent: boolean, secrets: string[]): StoreError {
  const cause = redacted(error, secrets);
  let root: Error & { code?: string } = cause;
  while (root.cause instanceof Error) root = root.cause;
  const { code, message } = root;
  const detail = serverText(message || code || root.name, []);
  const notConnected = NOT_CONNECTED.test(code ?? "");
  // The message may contain the host's name.
  if (!notConnected && TLS_FAILURE.test(`${code} ${message}`)) {
    const remedy = "check the certificates of the server and the client, and which CA is trusted";
    const text = `the TLS handshake with ${server} failed: ${detail}; ${remedy}`;
    return new StoreError({ kind: "refused", permanent: true }, text, { cause, kind: "tls", code });
  }
  const failure = { kind: sent && !notConnected ? "unknown" : "notSent" } as const;
  return new StoreError(failure, `no answer from ${server}: ${detail}`, { cause, kind: "unreachable", code });
}

/** A server's error response. */
export interface ServerError {
  kind: StoreErrorKind;
  code: string | undefined;
  text: string;
  status?: number;
}

/** Adds what the server said to the error that a dialect made of it. */
export function withServerError(error: unknown, said: ServerError | undefined, secrets: string[]): unknown {
  if (!(error instanceof StoreError) || !said) return error;
  const text = serverText(said.text, secrets) + (said.kind === "authentication" ? spacesNote(secrets.at(-1)) : "");
  const message = text ? `${error.message}; the server said: ${text}` : error.message;
  // If the request was not sent, the status is that of a query of the self-check.
  const Class = deniesAccess(said.status) && error.failure.kind !== "notSent" ? AccessDenied : StoreError;
  return new Class(error.failure, message, { kind: said.kind, code: said.code });
}

/** Returns what to add to a refused login about spaces, which an editor does not show. */
export function spacesNote(password = ""): string {
  return password === password.trim() ? "" : " (the password starts or ends with white space)";
}

/** Returns whether a dialect reports a missing permission. Its errors have only a text. */
export function isDenied(error: unknown): boolean {
  return error instanceof StoreError && error.message.includes("lacks a permission");
}

/** Adds the request's `keys` to a permission error. Keeps other errors. */
export function naming(error: unknown, keys: readonly string[]): unknown {
  if (!(error instanceof StoreError) || error.kind !== "permission") return error;
  const message = `${error.message}; the request was for ${keys.map((key) => `"${printable(key)}"`).join(", ")}`;
  return new (error.constructor as typeof StoreError)(error.failure, message, { kind: error.kind, code: error.code });
}

export function deniesAccess(status: number | undefined): boolean {
  return status === 401 || status === 403;
}

/** Returns the error for status 401 or 403. */
export function httpDenial(status: number): StoreError {
  const message = `HTTP status ${status}: check the token or login, and its permissions`;
  return new StoreError({ kind: "refused", permanent: true }, message, { kind: httpKind(status), code: `${status}` });
}

export function httpKind(status: number): StoreErrorKind {
  if (deniesAccess(status)) return status === 401 ? "authentication" : "permission";
  if (status === 429) return "overloaded";
  return status >= 500 || status === 408 ? "unreachable" : "other";
}

/** Returns the first kind whose pattern matches `text`. */
export function kindOf(text: string, patterns: Partial<Record<StoreErrorKind, RegExp>>): StoreErrorKind {
  const found = Object.entries(patterns).find(([, pattern]) => pattern.test(text));
  return (found?.[0] as StoreErrorKind | undefined) ?? "other";
}

/** Prepares a server's text for a message: removes secrets and control characters, and shortens it. */
export function serverText(text: string, secrets: string[]): string {
  // Longest first, since one secret may contain another.
  for (const secret of secrets.filter(Boolean).toSorted((a, b) => b.length - a.length)) {
    text = text.replaceAll(secret, "***");
  }
  const plain = text.replaceAll(/\p{Cc}+/gu, " ").trim();
  return plain.length > QUOTE_LIMIT ? `${plain.slice(0, QUOTE_LIMIT)}…` : plain;
}
