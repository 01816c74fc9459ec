// Parses store URLs, with the same rules for options as adapters/store/src/url. No message repeats a value.

/** Parts and words of option names that clients use for encryption, or to select a server, database or prefix. */
const PARTS =
  /ssl|tls|cert|verif|crypt|secure|trust|cipher|database|schema|prefix|namespace|sentinel|master|unauthorized/;
const WORDS =
  /^(ca|cafile|cabundle|rootca|index|dbnum|dbnumber|capath|key|keyfile|sni|servername|db|dbname|dbindex|select|host|port|addr|path|scheme|servicename)$/;

/** Options whose values may contain an unescaped `@`. */
const TAKES_AT = /^ca$|user|pass|name|cert|key|ssl|host|socket|options|client|file/i;

/** Explains the address that `tenure run` gives its command. The text is that of the native libraries. */
export function refuseWithheld(address: string): void {
  if (!`${address}`.startsWith("withheld://")) return;
  throw new TypeError(
    "tenure does not tell its command where the store is, and sets TENURE_STORE to withheld://: " +
      "name it there, in another variable or with --store",
  );
}

/** Parses a URL. The runtime's own error would contain it. */
export function parsed(text: string): URL {
  const url = tryParse(text);
  // The parser accepts hosts such as `host,password=x`, and takes `user:123#rest@host` for a host and a port.
  if (!url || !/^([\w.-]*|\[[\da-f:.]+\])$/i.test(url.hostname) || mayContinuePassword(url)) {
    throw new TypeError("invalid store URL: check the host, and in a password write / as %2F, ? as %3F and # as %23");
  }
  return url;
}

function tryParse(text: string): URL | undefined {
  try {
    return new URL(text);
  } catch {
    return undefined;
  }
}

function mayContinuePassword({ protocol, username, searchParams, search, hash }: URL): boolean {
  // In `host,password=first@rest`, the rest of the password would be taken for the host.
  if (/(password|passwd|pass|pwd)(=|%3D)/i.test(username)) return true;
  // Over HTTP the query is the server's own, and any value may be an e-mail address.
  const takesAt = (name: string) => /^https?:$/.test(protocol) || TAKES_AT.test(name);
  const suspect = ([name, value]: [string, string]) => name.includes("@") || (value.includes("@") && !takesAt(name));
  return hash.includes("@") || (search.includes("@") && [...searchParams].some(suspect));
}

/** Returns whether an option's name suggests that it affects encryption or which lock is taken. */
export function matters(name: string): boolean {
  const lower = name.toLowerCase();
  return PARTS.test(lower) || lower.split(/[^a-z\d]/).some((word) => WORDS.test(word));
}

/** Names an option only where that looks safe: `?hunter2` may be a password. */
export function optionName(name: string, value: string): string {
  return value && /^[a-z_.-]{1,40}$/i.test(name) ? `\`${name}\`` : "(name hidden)";
}

export function unsupported(name: string, value: string, advice: string): TypeError {
  return new TypeError(`the URL option ${optionName(name, value)} is not supported; ${advice}`);
}

/** Decodes a user, a password or a socket's path. */
export function decoded(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    throw new TypeError("in the user or the password of a URL, write % as %25");
  }
}
