// Warns about options that have no effect. They are not refused, as in the Web Locks API.
import { printable } from "./errors.js";

export const LEASE_OPTIONS = ["ttl", "grace", "driftPpm", "identify", "onError", "onRequestEnd"];

export const MANAGER_OPTIONS = [...LEASE_OPTIONS, "onWarning"];

export const REQUEST_OPTIONS = [
  ...LEASE_OPTIONS,
  ..."signal ifAvailable steal mode limit slotsOnly atMost oncePer offset period noRetry atLeast due".split(" "),
];

/** For the options of other lock libraries. The first match counts. */
const ADVICE: [RegExp, string][] = [
  [
    /^(term|lease|duration|expir|lockTimeout|ttl)/i,
    "for the lifetime of a lease, give the manager or request `ttl`, in ms",
  ],
  [/timeout|wait|deadline/i, "to limit a wait, give the request `signal: AbortSignal.timeout(ms)`"],
  [/retr|attempts|block/i, "a request waits until its `signal` aborts; for one attempt, give it `ifAvailable: true`"],
];

/** `remedy` replaces the advice, which is about lock requests. */
export function warnOfUnknown(
  options: object,
  known: readonly string[],
  warn: (message: string) => void,
  remedy?: string,
): void {
  for (const [name, value] of Object.entries(options)) {
    if (value !== undefined && !known.includes(name)) {
      warn(`the option \`${printable(name)}\` is unknown here, and has no effect: ${remedy ?? advice(name, known)}`);
    }
  }
}

function advice(name: string, known: readonly string[]): string {
  const spelt = known.find((one) => one.toLowerCase() === name.toLowerCase().replaceAll("_", ""));
  if (spelt) return `write \`${spelt}\``;
  if (REQUEST_OPTIONS.includes(name)) return "give it to a request";
  return ADVICE.find(([pattern]) => pattern.test(name))?.[1] ?? `the options are ${known.join(", ")}`;
}
