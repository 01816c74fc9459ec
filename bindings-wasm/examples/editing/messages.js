// What the page tells its user about a draft's state.

const ENDINGS = {
  lost: "You have lost your turn.",
  idle: "Your turn has timed out.",
  busy: "Somebody else was faster.",
};

/** Describes the holder of a lock that this tab does not hold. */
export function describe(editor) {
  if (!editor) return editor === null ? "Nobody is editing" : "";
  return editor.own ? "You are editing in another tab" : `${editor.value ?? "Somebody"} is editing`;
}

export function statusMessage({ status, editor, idle, reason, error, pollError }) {
  if (status === "editing") return idle ? "Your turn ends soon unless you type." : "It is your turn.";
  if (status !== "viewing") return "One moment…";
  if (reason === "failed") return `Your turn could not begin. ${explain(error)}`;

  const holder = describe(editor);
  const now = pollError ? explain(pollError) : holder && `${holder}.`;
  return `${ENDINGS[reason] ?? ""} ${now}`;
}

export function savingMessage({ status, editor, value, unsaved, conflict, saveError }) {
  if (!unsaved) return value === undefined ? "" : "Saved";
  if (conflict) return "Unsaved draft";

  // Only a turn saves, and a tab takes one only when its user asks.
  if (status === "viewing" && editor) return "Unsaved draft. Take over to save it, or press Edit when that turn ends.";
  if (status === "viewing") return "Unsaved draft. Press Edit to save it.";
  return saveError ? `Unsaved draft. ${explain(saveError)}` : "Unsaved draft";
}

/** An error's own message is for developers. Its cause is the lock endpoint's error, or the document's response. */
function explain(error) {
  const kind = error.kind ?? error.cause?.kind;
  const status = error.cause?.status;
  if (status === 409) return "Your turn has ended.";
  if (status === 403 || kind === "permission" || kind === "authentication") {
    return "You are not logged in, or may not edit this document.";
  }
  return "The server is not available.";
}
