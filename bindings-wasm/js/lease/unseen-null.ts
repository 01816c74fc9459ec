// Keeps a callback from running without the lock if it would have no way to know.
import { printable } from "../base/errors.js";
import type { Warn } from "../stores/self-check.js";

/** Strings, templates and comments. */
const TEXT = /"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|`(?:\\[^]|[^`\\])*`|\/\*[^]*?\*\/|\/\/.*/g;
const SUBSTITUTION = /\$\{[^}]*/g;

/** The start of a function with an empty list of parameters. A method's name may be computed. */
const NO_PARAMETERS = /^(?:\[[^\]]*\]|[^([=])*\(\s*\)\s*(=>)?/;

/** A property can have the name `arguments` too. */
const PROPERTY = /[^.]\.\s*arguments\b|[{,]\s*arguments\s*:/g;
const ARGUMENTS = /[^\w$#]arguments(?![\w$])/;

/** The source of a bound function and of a proxy. */
const HIDDEN_SOURCE = /\[native code\]/;

/** Calls `callback` with `null` if it can see that, and otherwise returns `null`. A multi-lock has no `name`. */
export function callWithNull<T>(callback: (lease: null) => T, name: string | undefined, warn: Warn): T | null {
  if (callback.length > 0) return callback(null);

  // `length` counts neither rest nor default parameters, so the source decides.
  const code = codeOf(callback);
  if (seesArgument(code)) return callback(null);

  if (HIDDEN_SOURCE.test(code)) {
    const request = name === undefined ? "requestAll()" : `"${printable(name)}"`;
    warn(
      `the callback for ${request} was not called with \`null\` (held or not due), because a bound or proxied ` +
        "function hides its parameters: write `() => job()`, or `(lease) => job(lease)` if it checks for `null`",
    );
  }
  return null;
}

/** Returns the source of `callback` without its text. */
function codeOf(callback: object): string {
  const codeIn = (text: string) => (text.startsWith("`") && text.match(SUBSTITUTION)?.join()) || " ";
  return Function.prototype.toString.call(callback).replaceAll(TEXT, codeIn);
}

function seesArgument(code: string): boolean {
  const withoutParameters = NO_PARAMETERS.exec(code);
  if (!withoutParameters) return true;

  // An arrow function has no `arguments` of its own.
  const isArrow = Boolean(withoutParameters[1]);
  return !isArrow && ARGUMENTS.test(code.replaceAll(PROPERTY, " "));
}
