// The application of the recorded exchanges. Recordings of every release are replayed against it, so only add to it.
import { LockManager, StoreError, memory } from "tenure";
import { lockEndpoint } from "tenure/server";

const userOf = ({ headers }) => headers.get("Cookie")?.replace("user=", "");

function authorize(request, name) {
  if (name === "no sessions") throw new Error("the sessions cannot be read");
  return name !== "private" && userOf(request);
}

function authorizeEditor(request, name) {
  const id = authorize(request, name);
  return id && { id, value: `${id} & Zoë` };
}

/**
 * Returns a request handler with a new store. `/locks` is the endpoint, `/editing` is one with take-overs, and `/save`
 * verifies a proof.
 */
export async function exchangeSite() {
  const store = memory();
  // A token below 10 would look the same in hexadecimal.
  for (const name of ["doc:1", "éditeur"]) {
    for (let count = 0; count < 25; count++) await (await new LockManager(store).acquire(name)).release();
  }
  const outage = () => Promise.reject(new StoreError({ kind: "unknown" }, "no reply"));
  const ask = (call) => (call.lock === "outage" ? outage() : store.ask(call));
  const locks = lockEndpoint({ ...store, ask }, { authorize, onError() {} });
  const allowTakeOver = (user) => user.id !== "guest";
  const editing = lockEndpoint(store, { authorize: authorizeEditor, allowTakeOver, onError() {} });
  return async (request) => {
    if (new URL(request.url).pathname === "/editing") return editing(request);
    if (new URL(request.url).pathname === "/locks") return locks(request);
    const { name, proof } = await request.json();
    return Response.json({ token: `${await locks.verify(userOf(request), name, proof)}` });
  };
}
