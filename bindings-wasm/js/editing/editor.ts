import type { Row } from "./requests.js";
import type { Editor } from "./types.js";

/** Converts a row. Returns `before` if nothing has changed, so that nothing is rendered again. */
export function toEditor(row: Row, before: Editor | null | undefined): Editor | null | undefined {
  if (row.state !== "held") return row.state === "free" ? null : undefined;
  const [value, grant, token] = [row.value, row.grant, row.token].map(
    (one) => (typeof one === "string" && one) || undefined,
  );
  const own = row.own === true;
  // An older instance knows less about the same grant.
  const isSame = before && before.value === value && before.token === token;
  if (isSame && (row.fallback || (before.own === own && before.grant === grant))) return before;
  return Object.freeze({ value, own, canTakeOver: Boolean(grant && token), grant, token });
}
