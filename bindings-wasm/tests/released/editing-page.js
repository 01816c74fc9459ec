// The page on `editingTurn` as the manual of 0.1.3 printed it. Applications have copied it.
import { editingTurn, http } from "tenure/http";

const [heading, area, edit, done] = document.querySelectorAll("h2, textarea, button");

async function post(body) {
  const response = await fetch("/doc", { method: "POST", body: JSON.stringify(body) }); // verifies the proof
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

let before;
let saved = "";
const turn = editingTurn(http("/locks"), "lock:doc:1", { load: (proof) => post({ proof }) });
turn.subscribe(({ status, editor, loaded }) => {
  const text = area.value;
  if (before === "loading" && status === "editing" && loaded !== saved) {
    if (text !== saved && text !== loaded) area.after(area.cloneNode()); // somebody else has saved: show both texts
    area.value = saved = loaded;
  }
  if (before === "editing" && status === "ending" && text !== saved) {
    turn.save((proof) => post({ proof, text })).then(() => (saved = text), console.error);
  }
  before = status;
  area.readOnly = status !== "editing";
  edit.disabled = status !== "viewing";
  heading.textContent = editor ? `${editor.value ?? "Somebody"} is editing this document` : "";
  if (status === "viewing" && text !== saved) heading.append(" (your text is not saved)");
});
area.oninput = turn.touch;
edit.onclick = turn.edit;
done.onclick = turn.done;
addEventListener("beforeunload", (event) => area.value !== saved && event.preventDefault());
