import { editingDraft, editorList, http } from "tenure/http";

const { user = "Alice", id = "1" } = Object.fromEntries(new URLSearchParams(location.search));
const headers = { "X-User": user }; // a session cookie needs no header
const store = http("/locks", { headers });
const ui = Object.fromEntries(Array.from(document.querySelectorAll("[id]"), (element) => [element.id, element]));
const lockOf = (id) => `lock:doc:${id}`;
const titles = await (await fetch("/docs")).json();

function describe(editor) {
  if (!editor) return editor === null ? "Nobody is editing" : "";
  return `${editor.value ?? "Somebody"} is editing`;
}

// The open document.
const post = (request, init) =>
  fetch(`/docs/${id}`, { ...init, method: "POST", headers, body: JSON.stringify(request) });
const draft = editingDraft(store, lockOf(id), { load: post, save: post, storageKey: `draft:${user}:${id}` });

function message({ status, editor, idle, reason, error, pollError }) {
  if (status === "editing") return idle ? "Your turn ends soon unless you type." : "It is your turn.";
  if (status !== "viewing") return "One moment…";

  const ended = {
    lost: "You have lost your turn.",
    idle: "Your turn has timed out.",
    busy: "Somebody else was faster.",
    failed: `Your last attempt failed: ${error?.message}.`,
  };
  const now = pollError ? `Error: ${pollError.message}` : describe(editor);
  return `${ended[reason] ?? ""} ${now && `${now}.`}`;
}

function savingMessage({ value, unsaved, saveError }) {
  if (unsaved) return saveError ? `Unsaved draft: ${saveError.message}` : "Unsaved draft";
  return value === undefined ? "" : "Saved";
}

function render(state) {
  const { status, editor, idle, reason, value = "", conflict } = state;
  const isViewing = status === "viewing";

  ui.status.textContent = message(state);
  ui.status.classList.toggle("alert", idle || (isViewing && ["lost", "idle", "failed"].includes(reason)));
  if (ui.text.value !== value) ui.text.value = value;
  ui.text.readOnly = status !== "editing";
  ui.saving.value = savingMessage(state);

  ui.edit.disabled = !isViewing || Boolean(editor);
  ui.done.disabled = isViewing || status === "ending";
  ui.takeOver.disabled = !isViewing || !editor?.canTakeOver;

  ui.conflict.hidden = !conflict;
  ui.theirs.textContent = conflict?.value;
}

/** The answer applies to the editor whom the question names, even if another has followed. */
function askToTakeOver() {
  const { editor } = draft.getSnapshot();
  ui.warning.textContent = `${describe(editor)}. Taking over ends that turn, and its unsaved text stays in that browser.`;
  ui.confirm.onclick = () => {
    ui.question.close();
    draft.takeOver(editor);
  };
  ui.question.showModal();
}

ui.user.textContent = user;
ui.title.textContent = titles[id];
draft.subscribe(render);

ui.text.oninput = () => draft.change(ui.text.value);
ui.edit.onclick = draft.edit;
ui.done.onclick = draft.done;
ui.takeOver.onclick = askToTakeOver;
ui.cancel.onclick = () => ui.question.close();
ui.keep.onclick = () => {
  draft.resolve(ui.text.value);
  draft.edit(); // only a turn saves, and a conflict usually follows the loss of one
};
ui.discard.onclick = () => draft.resolve(draft.getSnapshot().conflict.value);

// The list.
const list = editorList(store, Object.keys(titles).map(lockOf));
const cells = Object.entries(titles).map(([id, title]) => {
  const row = ui.list.insertRow();
  const href = `?${new URLSearchParams({ user, id })}`;
  row.insertCell().append(Object.assign(document.createElement("a"), { href, textContent: title }));
  return [lockOf(id), row.insertCell()];
});

function renderList() {
  const { editors, pollError } = list.getSnapshot();
  const latest = { ...editors, [lockOf(id)]: draft.getSnapshot().editor }; // the draft learns of its own steps first
  for (const [name, cell] of cells) cell.textContent = pollError ? "Unknown" : describe(latest[name]);
}

list.subscribe(renderList);
draft.subscribe(renderList);
