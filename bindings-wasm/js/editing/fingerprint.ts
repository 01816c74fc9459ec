// Tells versions of a document apart, without keeping a copy of each. Drafts in storage depend on these results.

/** Two lanes of a multiplicative hash. It is not cryptographic: only users who may edit choose the input. */
const MULTIPLIERS = [0x9e3779b1, 0x5f356495];

/** Equal JSON data has equal fingerprints, in any order of its keys. Throws `TypeError` for any other value. */
export function fingerprint(value: unknown): string {
  const json: string | undefined = JSON.stringify(value, withSortedKeys);
  if (json === undefined) throw notJson(typeof value);

  const lanes = MULTIPLIERS.map((multiplier) => hash(json, multiplier));
  return [json.length, ...lanes].map((part) => part.toString(36)).join(".");
}

/** PostgreSQL's `jsonb` reorders keys. */
function withSortedKeys(_key: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;

  // JSON would turn a Map or an Event into an almost empty object, which would then replace the document.
  const tag = Object.prototype.toString.call(value);
  if (tag !== "[object Object]") throw notJson(tag);

  const entries = Object.entries(value);
  return Object.fromEntries(entries.toSorted(([a], [b]) => (a < b ? -1 : 1)));
}

function hash(text: string, multiplier: number): number {
  let bits = multiplier;
  for (let at = 0; at < text.length; at++) {
    bits = Math.imul(bits ^ text.charCodeAt(at), multiplier);
    bits ^= bits >>> 15;
  }
  return bits >>> 0;
}

function notJson(found: string): TypeError {
  return new TypeError(`a document must be a string or other JSON data, but found ${found}`);
}
