// The page of record-exchange.mjs. It sends every kind of request, and gets every kind of reply. The only errors
// that it leaves out are `too_large` and `not_takeable`.
import { Election, LockManager, editingTurn, editorList, http } from "tenure/http";

const replies = new EventTarget();
const replyTo = (kind) => new Promise((resolve) => replies.addEventListener(kind, resolve, { once: true }));
const logIn = (user) => (document.cookie = `user=${user}`);
const ignore = () => {};

let isFirstReply = true;
const store = http("/locks", {
  async fetch(url, init) {
    const response = await fetch(url, init);
    if (isFirstReply) {
      isFirstReply = false;
      throw new TypeError("the reply was lost");
    }
    // After the page has read the reply.
    setTimeout(() => replies.dispatchEvent(new Event(JSON.parse(init.body).kind)), 100);
    return response;
  },
});
const options = { ttl: 55_000, onError: ignore };
const locks = new LockManager(store, options);
const tryOnce = (name, more) => new LockManager(store, options).acquire(name, { ifAvailable: true, ...more });

async function holdAndSave() {
  const lease = await locks.acquire("doc:1");
  await fetch("/save", { method: "POST", body: JSON.stringify({ name: lease.name, proof: store.proof(lease) }) });
  await tryOnce("doc:1");
  await replyTo("renew");
  await lease.release();
}

async function lead() {
  const election = new Election(store, "éditeur", options);
  await election.leader();
  await election.campaign("Zoë", async (leadership) => {
    await replyTo("publish");
    leadership.proclaim("Zoë, page 2");
    await replyTo("publish");
    await election.leader();
  });
}

/** The store has no lease for another login. */
async function lose() {
  const lease = await locks.acquire("doc:2");
  const lost = new Election(store, "doc:3", options).campaign("Alice", async (leadership) => {
    await replyTo("publish");
    logIn("bob");
    await lease.release().catch(ignore);
    leadership.proclaim("Bob");
    await replyTo("renew");
  });
  await lost.catch(ignore);
}

async function fail() {
  await tryOnce("doc:4", { ttl: 61_000 }).catch(ignore);
  for (const name of ["private", "__tenure:1:token", "no sessions", "outage"]) await tryOnce(name).catch(ignore);
}

const editing = http("/editing");
const turnAt = (name) => editingTurn(editing, name, { ttl: options.ttl, load: ignore });

/** Polls once. */
function editorsOf(...names) {
  return new Promise((resolve) => {
    const stop = editorList(editing, names).subscribe(({ editors }) => {
      if (editors[names[0]] === undefined) return;
      stop();
      resolve(editors);
    });
  });
}

async function listAndTakeOver() {
  logIn("alice");
  await new LockManager(editing, options).acquire("doc:1");
  // The other endpoint does not mark its grants, and `doc:3` still has its leader.
  const { "doc:1": alice } = await editorsOf("doc:1", "doc:3", "doc:6", "private");

  logIn("guest");
  await turnAt("doc:1").takeOver(alice);

  logIn("bob");
  await editorsOf("doc:1");
  const turn = turnAt("doc:1");
  await turn.takeOver(alice);
  await turn.done();
  // That grant has ended.
  await turnAt("doc:1").takeOver(alice);
}

/** The requests that the page's store never sends, for the remaining error codes. */
async function misuse() {
  const valid = { tenure: 1, id: "0123456789abcdef".repeat(2), name: "doc:5", kind: "observe" };
  const send = (fields, init, url = "/locks") => {
    const [headers, body] = [{ "Content-Type": "application/json" }, JSON.stringify({ ...valid, ...fields })];
    return fetch(url, { method: "POST", headers, body, ...init });
  };
  for (const fields of [{ tenure: 0 }, { kind: "unheardOf" }, { name: 5 }]) await send(fields);
  await send({}, { method: "PUT" });
  await send({}, { headers: { "Content-Type": "text/plain" } });
  await send({}, { mode: "no-cors" }, `http://localhost:${location.port}/locks`);
}

globalThis.exchange = async () => {
  logIn("alice");
  for (const part of [holdAndSave, lead, lose, fail, misuse, listAndTakeOver]) await part();
};
