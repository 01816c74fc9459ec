// Turns an address as people have it into one URL, as adapters/store/src/address does. Both are tested against
// adapters/store/tests/addresses.tsv. No message repeats a value.
import { refuseWithheld } from "./address.js";
import { azureConnectionString, stackExchangeString } from "./connection-strings.js";

const MAX_LENGTH = 64 * 1024;

const QUOTES: Record<string, string> = { '"': '"', "'": "'", "`": "`", "“": "”", "‘": "’", "<": ">" };

/** Other names for the part of a scheme before the first `+`. */
const ALIASES = {
  redis: /^(valkey|tcp|(redis|valkey)-cluster)$/,
  "redis+tls": /^(rediss|valkeys|tls|rediss-cluster)$/,
  "redis+unix": /^(unix|redis-socket)$/,
  "redis+sentinel": /^((redis|valkey)-)?sentinel$/,
  "redis+sentinel+tls": /^(sentinels|rediss-sentinel)$/,
  "redis+redlock": /^redlock$/,
  "redis+redlock+tls": /^redlocks$/,
  etcd: /^etcdv?3$/,
  "etcd+tls": /^etcd3?s$/,
  "azure-blob": /^azureblob$/,
};

/** Suffixes that name another client's driver, and other words for a suffix. */
const DRIVERS = /^(redis\+(cluster|tcp)|etcd\+(http|grpc)|azure-blob\+tls)$/;
const SUFFIXES: Record<string, string> = { ssl: "tls", https: "tls", socket: "unix" };

/** A base with its suffixes in alphabetical order, and the scheme that it means. */
const SCHEMES: Record<string, string> = {
  "redis+tls": "rediss",
  "redis+unix": "unix",
  "redis+sentinel+tls": "rediss+sentinel",
  "redis+redlock": "redlock",
  "redis+redlock+tls": "redlocks",
  "etcd+tls": "etcds",
};

/** Removes what surrounds an address that was copied from a `.env` file, a shell or a document. */
export function unwrapped(text: string): string {
  if (text.length > MAX_LENGTH) throw new TypeError(`the address is too long: the limit is ${MAX_LENGTH} bytes`);
  // Quotes may be nested, as YAML around a `.env` value leaves them.
  for (let depth = 0; depth < 4; depth++) {
    text = trim(trim(text).replace(/^(export )?\s*[A-Z\d_]*_(URL|URI|DSN|STORE|STRING)\s*=/, ""));
    const close = QUOTES[text.charAt(0)];
    if (!close) break;
    const end = text.lastIndexOf(close);
    if (end < 1 || !/^([;,]?$|#)/.test(trim(text.slice(end + 1)))) {
      throw new TypeError("the address starts with a quote that does not end with it: remove the quote");
    }
    text = text.slice(1, end);
  }
  return withoutComment(trim(text));
}

/** Removes ` # comment` after a URL, unless it may belong to a password or a path. */
function withoutComment(text: string): string {
  const [url = "", comment] = text.split(/ # (.*)/s);
  const isComment = comment !== undefined && !/[@&?]/.test(comment) && /:\/\/(?!\/)/.test(url);
  return isComment && !/(pass(w(or)?d)?|pwd|key|secret|sig(nature)?)=/i.test(url) ? url.trimEnd() : text;
}

/** Returns the URL with the store's own scheme. Text of no known form is returned without its wrapping. */
export function normalise(address: string): string {
  refuseWithheld(address);
  const text = unwrapped(address).replace(/^((redis\+|valkey\+)?unix:)(?=\/[^/])/i, "$1//");
  const [, written, location] = /^([\w+-]{1,48}):\/\/(.*)$/s.exec(text) ?? [];
  if (written === undefined || location === undefined) {
    return azureConnectionString(text) ?? stackExchangeString(text) ?? text;
  }
  const isBlob = /^https?$/i.test(written) && /^[\w-]+\.blob\.core\./i.test(location);
  let scheme = schemeOf(isBlob ? `azure-blob+${written}` : written);
  // A socket's path and an option may contain a `;` and a scheme.
  if (/^red(is|lock)/.test(scheme) && /^(?!\/)[^?]*;\s*[\w+-]+:\/\//.test(location)) {
    throw new TypeError(
      "the address is several URLs joined by `;`, as Celery takes them: write one URL, or for Sentinel pass your own " +
        "client: redis(new Redis({ sentinels, name, failoverDetector: true }))",
    );
  }
  const [, login = "", place = "", query = ""] = /^([^?]*@)?([^?]*)(.*)$/s.exec(location)!;
  let hosts = scheme === "unix" ? [place] : place.split(",").map((host) => host.trim());
  if (/^etcds?$/.test(scheme) && place.includes("://")) {
    // The list is as `etcdctl` takes it.
    if (hosts.some((host) => /^https:/i.test(host))) scheme = "etcds";
    if (scheme === "etcds" && hosts.some((host) => /^http:/i.test(host))) {
      throw new TypeError("the address mixes http:// with TLS: write etcd://HOST:PORT, or etcds://… for TLS");
    }
    hosts = hosts.map((host) => host.replaceAll(/^https?:\/\/|\/$/gi, ""));
    if (hosts.some((host) => host.includes("://"))) throw new TypeError("write etcd's members without a scheme");
  }
  const options = query.replaceAll("&amp;", "&").replaceAll(/(?<=[?&])password[_-]?file=/gi, "password_file=");
  return `${scheme}://${login}${hosts.join(",")}${options}`;
}

function schemeOf(written: string): string {
  const [first = "", ...rest] = written.toLowerCase().split("+");
  const alias = Object.entries(ALIASES).find(([, pattern]) => pattern.test(first));
  const [base, ...words] = [...(alias?.[0] ?? first).split("+"), ...rest];
  const suffixes = words.map((word) => SUFFIXES[word] ?? word).filter((word) => !DRIVERS.test(`${base}+${word}`));
  const scheme = [base, ...new Set(suffixes.toSorted())].join("+");
  return SCHEMES[scheme] ?? scheme;
}

function trim(text: string): string {
  return text.trim().replaceAll(/^\u200b|\u200b$/g, "");
}
