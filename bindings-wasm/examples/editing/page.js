import { Election, http } from "tenure/http";

const headers = { "X-User": location.search.slice(1) || "Alice" }; // a session cookie needs no header
const store = http("/locks", { headers });
const election = new Election(store, "lock:doc:1");
const [heading, editor, save, output] = document.querySelectorAll("h2, textarea, button, output");
const show = (text) => (output.value = text);

async function send(body) {
  const response = await fetch("/doc", { method: "POST", headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

async function edit(lease) {
  addEventListener("pagehide", () => lease.release()); // safe, because the server checks every save
  const proof = store.proof(lease);
  editor.value = await send({ proof }); // raises the fence before the first read
  save.onclick = () =>
    send({ proof, text: editor.value })
      .then(() => show("Saved."))
      .catch((error) => show(`Not saved: ${error.message}.`));
  editor.readOnly = save.disabled = false;
  show("It is your turn.");
  if (!lease.signal.aborted) await new Promise((stop) => lease.signal.addEventListener("abort", stop));
}

show("Waiting for your turn.");
election
  .campaign("", edit)
  .catch(console.warn)
  .then(() => {
    editor.readOnly = true;
    show("You cannot edit now. Copy any unsaved text, and reload.");
  });

try {
  for await (const leader of election.leaders()) {
    heading.textContent = `${leader?.value ?? "Nobody"} is editing this document`;
  }
} catch (error) {
  heading.textContent = error.message;
}
