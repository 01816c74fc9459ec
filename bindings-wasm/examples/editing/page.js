import { editingTurn, editorList, http } from "tenure/http";

const { user = "Alice", id = "1" } = Object.fromEntries(new URLSearchParams(location.search));
const headers = { "X-User": user }; // a session cookie needs no header
const store = http("/locks", { headers });
const ui = Object.fromEntries(Array.from(document.querySelectorAll("[id]"), (element) => [element.id, element]));
const lockOf = (id) => `lock:doc:${id}`;

async function request(path, body, options) {
  const init = body && { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(path, { headers, ...init, ...options });
  if (!response.ok) throw new Error(response.status === 409 ? "you are no longer the editor" : "the server failed");
  return response.json();
}

function describe(editor) {
  if (!editor) return editor === null ? "Nobody is editing" : "";
  return `${editor.value ?? "Somebody"} is editing`;
}

// The list.
const docs = await request("/docs");
ui.user.textContent = user;
const list = editorList(store, Object.keys(docs).map(lockOf));
const cells = Object.entries(docs).map(([id, { title }]) => {
  const [row, href] = [ui.list.insertRow(), `?${new URLSearchParams({ user, id })}`];
  row.insertCell().append(Object.assign(document.createElement("a"), { href, textContent: title }));
  return [lockOf(id), row.insertCell()];
});

function renderList() {
  const { editors, pollError } = list.getSnapshot();
  const latest = { ...editors, [lockOf(id)]: turn.getSnapshot().editor }; // the turn learns of its own steps first
  for (const [name, cell] of cells) cell.textContent = pollError ? "Unknown" : describe(latest[name]);
}

// The open document. Unsaved text is a draft, with the version that it started from and the texts sent since.
let saved = docs[id];
let draft = null;
let sequence = 0;
let saveError;
const hasConflict = () => draft?.version < saved.version;
const turn = editingTurn(store, lockOf(id), { load: (proof, signal) => request(`/docs/${id}`, { proof }, { signal }) });

// localStorage mirrors the draft for a reload and the user's other tabs. It may be full or unavailable.
const draftKey = `draft:${user}:${id}`;
let mirrored = "null";
const isMirrored = () => JSON.stringify(draft) === mirrored;

function restoreDraft() {
  try {
    if (isMirrored()) draft = JSON.parse((mirrored = localStorage.getItem(draftKey) ?? "null"));
  } catch (error) {
    console.warn(error);
  }
  render();
}

function setDraft(change) {
  draft = change && { version: saved.version, sent: [], ...draft, ...change };
  try {
    if (![null, mirrored].includes(localStorage.getItem(draftKey))) return; // another tab has a different draft
    if (draft) localStorage.setItem(draftKey, JSON.stringify(draft));
    else localStorage.removeItem(draftKey);
    mirrored = JSON.stringify(draft);
  } catch (error) {
    console.warn(error);
  }
}

function received(doc) {
  if (doc.version >= saved.version) saved = doc;
  // The user's own save is no conflict, even if its reply was lost.
  const at = hasConflict() ? draft.sent.indexOf(saved.text) : -1;
  if (draft?.text === saved.text) setDraft(null);
  else if (at >= 0) setDraft({ version: saved.version, sent: draft.sent.slice(at) });
}

async function save() {
  const body = { text: ui.text.value, sequence: ++sequence };
  setDraft({ text: body.text, sent: [...(draft?.sent ?? []), body.text] });
  // A browser refuses `keepalive` for a large body.
  const options = { keepalive: body.text.length < 5_000, signal: AbortSignal.timeout(8_000) };
  try {
    received(await turn.save((proof) => request(`/docs/${id}`, { proof, ...body }, options)));
    saveError = undefined;
  } catch (error) {
    if (body.sequence === sequence) saveError = error;
  }
  render();
}

function message({ status, editor, idle, reason, error, pollError }) {
  if (status === "editing") return idle ? "Your turn ends soon unless you type." : "It is your turn.";
  if (status !== "viewing") return "One moment…";
  const ended = {
    lost: "You have lost your turn.",
    idle: "Your turn has timed out.",
    busy: "Somebody else was faster.",
    failed: `Your last attempt failed: ${error?.message}.`,
  }[reason];
  return `${ended ?? ""} ${pollError ? `Error: ${pollError.message}.` : editor === undefined ? "" : `${describe(editor)}.`}`;
}

function render() {
  const state = turn.getSnapshot();
  const { text } = draft ?? saved;
  if (ui.text.value !== text) ui.text.value = text;
  ui.title.textContent = saved.title;
  ui.status.textContent = message(state);
  ui.text.readOnly = ui.save.disabled = state.status !== "editing";
  ui.done.disabled = state.status === "viewing" || state.status === "ending";
  ui.edit.disabled = state.status !== "viewing" || Boolean(state.editor);
  ui.takeOver.disabled = state.status !== "viewing" || !state.editor?.canTakeOver;
  ui.saving.value = draft ? `Unsaved draft${saveError ? `: ${saveError.message}` : ""}` : "Saved";
  ui.conflict.hidden = !hasConflict();
  ui.theirs.textContent = saved.text;
}

restoreDraft();
received(saved);
let before = turn.getSnapshot();
turn.subscribe((state) => {
  if (state.loaded !== before.loaded) {
    received(state.loaded);
    saveError = undefined;
  }
  // The last editor may have saved.
  if (state.editor === null && before.editor)
    request("/docs")
      .then((all) => received(all[id]))
      .then(render, console.warn);
  // A page that is left keeps its draft instead, so that it can release the lock at once.
  const isEnding = state.status === "ending" && before.status !== "ending" && state.reason !== "hidden";
  if (isEnding && draft && !hasConflict()) save();
  before = state;
  render();
});

list.subscribe(renderList);
turn.subscribe(renderList);

ui.text.oninput = () => {
  setDraft({ text: ui.text.value });
  turn.touch();
  render();
};
ui.edit.onclick = turn.edit;
ui.save.onclick = save;
ui.done.onclick = turn.done;
ui.takeOver.onclick = turn.takeOver;
ui.discard.onclick = () => {
  setDraft(null);
  render();
};
addEventListener("storage", ({ key }) => key === draftKey && restoreDraft());
addEventListener("pageshow", restoreDraft);
addEventListener("beforeunload", (event) => draft && !isMirrored() && event.preventDefault());
