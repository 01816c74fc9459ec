// Combines the options of `redis()` with those in a URL, which may be that of the user's own client.
import { wasm } from "../../wasm/module.js";
import { unsupported } from "../address.js";
import type { KeyOptions } from "./options.js";

/** What a store's options decide. */
export interface Choices {
  /** With the client's own `keyPrefix`. */
  prefix: string;
  tokens: KeyOptions["tokens"];
  isFair: boolean;
  allowsEviction: boolean;
}

/** The names and values of a URL's options. */
export type Query = [string, string][];

/** Throws a `TypeError` for an invalid value or a contradiction. */
export function choose(options: KeyOptions, inUrl: KeyOptions, keyPrefix = ""): Choices {
  const option = <Name extends keyof KeyOptions>(name: Name, allowed?: KeyOptions[Name][]) => {
    const value = options[name] ?? inUrl[name];
    if (value === undefined) return undefined;
    if (value !== (inUrl[name] ?? value)) throw new TypeError(`the option \`${name}\` contradicts the URL`);
    if (allowed?.includes(value) ?? (typeof value === "string" && !/\p{Cs}/u.test(value))) return value;

    const expected = allowed?.map((one) => JSON.stringify(one)).join(" or ") ?? "a string";
    throw new TypeError(`the option \`${name}\` must be ${expected}`);
  };

  const prefix = keyPrefix + (option("prefix") ?? "");
  const fault = prefix && wasm().redis_prefix_fault(prefix);
  if (fault) throw new TypeError(fault);

  return {
    prefix,
    tokens: option("tokens", ["counter", "clock"]),
    isFair: option("queue", ["fair"]) !== undefined,
    allowsEviction: option("allowEviction", [true, false]) ?? false,
  };
}

/** Returns the options that count in the `query` of a client's URL. `prefix` is the option of `redis()`. */
export function inClientUrl(query: Query, prefix = ""): KeyOptions {
  const inUrl: KeyOptions = {};
  for (const [name, value] of query) {
    if (name === "tokens" || name === "allow_eviction") readUrlOption(inUrl, name, value);

    // Earlier versions ignored it, so honouring it would move the locks away from their clients.
    if (name === "prefix" && value !== prefix) {
      throw new TypeError(
        "the URL of your Redis client has the option `prefix`, which does not apply to locks: remove it, or stop " +
          "every client that locks without it, and pass the same `prefix` to redis()",
      );
    }
  }
  return inUrl;
}

export function readUrlOption(inUrl: KeyOptions, name: "tokens" | "allow_eviction", value: string): void {
  const refuse = (advice: string) => unsupported(name, value, advice);
  if (name === "tokens") {
    if (value !== "clock" && value !== "counter") throw refuse("write tokens=counter, or remove it");
    inUrl.tokens = value;
  } else {
    if (value !== "true" && value !== "false") throw refuse("write allow_eviction=true, or remove it");
    inUrl.allowEviction = value === "true";
  }
}

/** Returns the query options of the `urls` that are strings. */
export function queryOf(...urls: unknown[]): Query {
  const queries = urls.map((url) => (typeof url === "string" ? /\?([^#]*)/.exec(url)?.[1] : undefined));
  return queries.flatMap((query) => [...new URLSearchParams(query?.replaceAll("+", "%2B"))]);
}
