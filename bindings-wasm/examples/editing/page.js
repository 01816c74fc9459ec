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
  const { editors, error } = list.getSnapshot();
  const latest = { ...editors, [lockOf(id)]: turn.getSnapshot().editor }; // the turn learns of its own steps first
  for (const [name, cell] of cells) cell.textContent = error ? "Unknown" : describe(latest[name]);
}

// The open document. Unsaved text is kept as a draft, with the version that it started from.
let saved = docs[id];
let saves = Promise.resolve();
let saveError;
const draftKey = `draft:${user}:${id}`;
const readDraft = () => JSON.parse(localStorage.getItem(draftKey));
const writeDraft = (text, version) => localStorage.setItem(draftKey, JSON.stringify({ text, version }));
const hasConflict = () => Boolean(readDraft()) && readDraft().version < saved.version;
const turn = editingTurn(store, lockOf(id), { load: (proof, signal) => request(`/docs/${id}`, { proof }, { signal }) });

function received(doc) {
  if (doc.version >= saved.version) saved = doc;
  if (readDraft()?.text === saved.text) localStorage.removeItem(draftKey);
}

async function save() {
  const text = ui.text.value;
  // A browser refuses `keepalive` for a large body.
  const send = (proof) => request(`/docs/${id}`, { proof, text }, { keepalive: text.length < 5_000 });
  try {
    // One at a time, so that an earlier save cannot replace a later one.
    const doc = await turn.save((proof) => (saves = saves.catch(() => {}).then(() => send(proof))));
    if (readDraft()) writeDraft(readDraft().text, doc.version); // the user may have typed on
    received(doc);
    saveError = undefined;
  } catch (error) {
    saveError = error;
  }
  render();
}

function message({ status, editor, idle, reason, error }) {
  if (status === "editing") return idle ? "Your turn ends soon unless you type." : "It is your turn.";
  if (status !== "viewing") return "One moment…";
  const ended = { lost: "You have lost your turn.", idle: "Your turn has timed out." }[reason] ?? "";
  return `${ended} ${error ? `Error: ${error.message}.` : editor === undefined ? "" : `${describe(editor)}.`}`;
}

function render() {
  const [state, draft] = [turn.getSnapshot(), readDraft()];
  const { text } = draft ?? saved;
  if (ui.text.value !== text) ui.text.value = text;
  ui.title.textContent = saved.title;
  ui.status.textContent = message(state);
  ui.text.readOnly = ui.save.disabled = ui.done.disabled = state.status !== "editing";
  ui.edit.disabled = state.status !== "viewing" || Boolean(state.editor);
  ui.takeOver.disabled = state.status !== "viewing" || !state.editor?.canTakeOver;
  ui.saving.value = draft ? `Unsaved draft${saveError ? `: ${saveError.message}` : ""}` : "Saved";
  ui.conflict.hidden = !hasConflict();
  ui.theirs.textContent = saved.text;
}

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
  if (isEnding && readDraft() && !hasConflict()) save();
  before = state;
  render();
});

list.subscribe(renderList);
turn.subscribe(renderList);

ui.text.oninput = () => {
  writeDraft(ui.text.value, (readDraft() ?? saved).version);
  turn.touch();
  render();
};
ui.edit.onclick = turn.edit;
ui.save.onclick = save;
ui.done.onclick = turn.done;
ui.takeOver.onclick = turn.takeOver;
