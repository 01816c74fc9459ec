// Reads the JavaScript examples of the guide.
import { readFileSync } from "node:fs";

/** Returns the JavaScript blocks under a heading of a page in `docs`. */
export function blocksOf(page, heading) {
  const text = readFileSync(new URL(`../../../docs/${page}.md`, import.meta.url), "utf8");
  const section = text.split(/^#+ /m).find((one) => one.startsWith(`${heading}\n`));
  return Array.from(section.matchAll(/^```js\n(.*?)^```/gms), ([, code]) => code);
}

/** Runs `code` with `given` in scope, and returns the values of `names` afterwards. */
export function evaluate(code, names, given = {}) {
  const body = `${code.replaceAll(/^export /gm, "")}\nreturn { ${names} };`;
  return new Function(...Object.keys(given), body)(...Object.values(given));
}
