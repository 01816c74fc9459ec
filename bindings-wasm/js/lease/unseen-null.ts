// Warns when a callback runs without the lock, and has no way to know.
import { printable } from "../base/errors.js";
import type { Warn } from "../stores/self-check.js";

type Callback = (lease: never) => unknown;

/** Call it before `callback` gets `null` in place of a lease. A multi-lock has no `name`. */
export function warnOfUnseenNull(callback: Callback, name: string | undefined, warn: Warn): void {
  if (seesArgument(callback)) return;
  const request = name === undefined ? "requestAll()" : `"${printable(name)}"`;
  warn(
    `the callback for ${request} runs without the lock: it has no parameter for the \`null\` that means held ` +
      "(ifAvailable) or not due (oncePer, atLeast, period); write `(lease) => { if (!lease) return; … }`",
  );
}

/** `length` counts neither rest nor default parameters, so the source decides. A bound function has only its length. */
function seesArgument(callback: Callback): boolean {
  if (callback.length > 0) return true;
  const source = Function.prototype.toString.call(callback).replaceAll(STRINGS_AND_COMMENTS, "");
  const withoutParameters = /^[^(]*\(\s*\)\s*(=>)?/.exec(source);
  // An arrow function has no `arguments` of its own.
  return !withoutParameters || (!withoutParameters[1] && /(^|[^.]|\.\.\.)\barguments\b/.test(source));
}

const STRINGS_AND_COMMENTS = /"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|\/\*[^]*?\*\/|\/\/.*/g;
