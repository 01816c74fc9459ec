// Keeps secrets out of the errors of `fetch`, which may quote the URL or the headers in any property.
import { isInstance } from "../base/realms.js";

/** A text is hidden if it shares this many consecutive characters with a secret. */
const WINDOW = 5;

/** Copies an error and its causes, keeping only the names, codes and messages that repeat no part of `secrets`. */
export function redacted(error: unknown, secrets: string[], depth = 4): Error {
  const { name, message = error, code, cause } = Object(error) as Record<string, unknown>;
  const isSafe = (text: unknown): text is string =>
    typeof text === "string" && !secrets.some((one) => shares(text, one));
  const copy = new (isInstance(error, TypeError) ? TypeError : Error)(
    isSafe(message) ? message : "(message hidden: it may contain a credential)",
    cause !== undefined && depth > 0 ? { cause: redacted(cause, secrets, depth - 1) } : {},
  );
  return Object.assign(copy, isSafe(name) && name !== copy.name && { name }, isSafe(code) && { code });
}

function shares(text: string, secret: string): boolean {
  const [haystack, needle] = [text.toLowerCase(), secret.toLowerCase()];
  if (needle.length < WINDOW) return needle !== "" && haystack.includes(needle);
  for (let at = 0; at + WINDOW <= needle.length; at++)
    if (haystack.includes(needle.slice(at, at + WINDOW))) return true;
  return false;
}
