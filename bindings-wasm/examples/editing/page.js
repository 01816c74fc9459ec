import { editingDraft, editorList, http } from "tenure/http";

import { describe, savingMessage, statusMessage } from "./messages.js";

const { user = "Alice", id = "1" } = Object.fromEntries(new URLSearchParams(location.search));
const headers = { "X-User": user }; // a session cookie needs no header
const store = http("/locks", { headers });
const ui = Object.fromEntries(Array.from(document.querySelectorAll("[id]"), (element) => [element.id, element]));
const lockOf = (id) => `lock:doc:${id}`;
const titles = await (await fetch("/docs")).json();

// The open document.
async function post(request, init) {
  const response = await fetch(`/docs/${id}`, { ...init, method: "POST", headers, body: JSON.stringify(request) });
  if (!response.ok) throw new Error(`HTTP status ${response.status}`, { cause: response });
  return response;
}

const draft = editingDraft(store, lockOf(id), { load: post, save: post, storageKey: `draft:${user}:${id}` });

function render(state) {
  const { status, editor, idle, reason, value = "", conflict } = state;
  const isViewing = status === "viewing";
  const hasTurnBegun = status === "editing" && ui.text.readOnly;

  ui.status.textContent = statusMessage(state);
  ui.status.classList.toggle("alert", idle || (isViewing && ["lost", "idle", "failed"].includes(reason)));
  if (ui.text.value !== value) ui.text.value = value;
  ui.text.readOnly = status !== "editing";
  if (hasTurnBegun) ui.text.focus();
  ui.saving.value = savingMessage(state);

  ui.edit.disabled = !isViewing || Boolean(editor);
  ui.done.disabled = isViewing || status === "ending";
  ui.takeOver.disabled = !isViewing || !editor?.canTakeOver;

  ui.conflict.hidden = !conflict;
  ui.theirs.textContent = conflict?.value;
}

function ask(question, answer, onConfirm) {
  ui.warning.textContent = question;
  ui.confirm.textContent = answer;
  ui.confirm.onclick = () => {
    ui.question.close();
    onConfirm();
  };
  ui.question.showModal();
}

/** The answer applies to the editor whom the question names, even if another has followed. */
function askToTakeOver() {
  const { editor } = draft.getSnapshot();
  const question = `${describe(editor)}. Taking over ends that turn, and its unsaved text stays in that browser.`;
  ask(question, "Yes, take over", () => draft.takeOver(editor));
}

/** Only a turn saves. If this tab does not get one, or a newer text was saved meanwhile, the conflict stays. */
function replace() {
  const { status, editor, value, conflict } = draft.getSnapshot();
  if (status !== "viewing" || !editor?.canTakeOver) {
    draft.resolve(value);
    draft.edit();
    return;
  }

  ask(`${describe(editor)}. End that turn, and replace the saved text with your draft?`, "Yes, take over", () => {
    draft.resolve(draft.getSnapshot().value, conflict);
    draft.takeOver(editor);
  });
}

function askToDiscard() {
  ask("Discard your draft? This cannot be undone.", "Yes, discard it", () => {
    const { conflict } = draft.getSnapshot();
    if (conflict) draft.resolve(conflict.value);
  });
}

ui.user.textContent = user;
ui.text.oninput = () => draft.change(ui.text.value);
ui.edit.onclick = draft.edit;
ui.done.onclick = draft.done;
ui.takeOver.onclick = askToTakeOver;
ui.keep.onclick = replace;
ui.discard.onclick = askToDiscard;
ui.cancel.onclick = () => ui.question.close();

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
  const { status, editor } = draft.getSnapshot(); // the draft learns of its own steps first
  const hasTurn = status !== "viewing" && status !== "acquiring";
  const ofThisDocument = hasTurn ? "You are editing" : describe(editor);

  for (const [name, cell] of cells) {
    const holder = name === lockOf(id) ? ofThisDocument : describe(editors[name]);
    cell.textContent = pollError ? "Unknown" : holder;
  }
}

list.subscribe(renderList);
if (Object.hasOwn(titles, id)) {
  ui.title.textContent = titles[id];
  draft.subscribe(render);
  draft.subscribe(renderList);
} else {
  ui.title.textContent = "There is no such document";
  ui.status.textContent = "Choose one from the list.";
  ui.editor.hidden = true;
}
