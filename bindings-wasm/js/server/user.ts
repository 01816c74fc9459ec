import { toValue } from "../lease/arguments.js";

/**
 * A user's ID, which must stay the same while a lock is held. With `value`, other pages see that in place of the
 * page's value. `null`, `undefined`, `false` and an empty ID refuse the request. Any other type, such as `true` or a
 * number, gives status 500.
 */
export type EndpointUser = string | { id: string; value?: string | undefined } | null | undefined | false;

/** A user whom `authorize` has accepted. */
export interface User {
  id: string;
  value: string | undefined;
}

/** Returns `undefined` for a refusal, and throws for what is neither that nor a user. @internal */
export function toUser(given: EndpointUser): User | undefined {
  if (given === undefined || given === null || given === false) return undefined;
  const { id, value } = typeof given === "string" ? { id: given, value: undefined } : given;
  if (typeof id !== "string" || (value !== undefined && typeof value !== "string")) {
    throw new TypeError("a user must be an ID as a string, or { id, value } with strings; null refuses");
  }
  // UTF-8 would turn every unpaired surrogate into U+FFFD, and so two users into one.
  if (/\p{Surrogate}/u.test(id)) throw new TypeError("a user's ID must not contain an unpaired surrogate");
  return id === "" ? undefined : { id, value: value === undefined ? value : toValue(value) };
}
