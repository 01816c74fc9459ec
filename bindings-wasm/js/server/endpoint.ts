import { toName } from "../lease/arguments.js";
import { askDirectly } from "../stores/direct-request.js";
import { LeaseLostError } from "../base/errors.js";
import { wasm } from "../wasm/module.js";
import type { Store } from "../base/store.js";
import { VERSION, type WireError, type WireReply } from "../stores/http/wire.js";
import { warner } from "../stores/self-check.js";
import { warnOfUnknown } from "../base/unknown-options.js";
import type { Token } from "../base/vocabulary.js";
import { readBody } from "./body.js";
import type { Context } from "./context.js";
import { checkEnvelope, isHex, readName, readNames, readProof, readRequest } from "./message.js";
import { storeNonce } from "./nonces.js";
import { list } from "./observation.js";
import { execute } from "./operations.js";
import { checkOrigin, toOrigins, withCors } from "./origins.js";
import { Rejection, logError, storeFailed } from "./rejection.js";
import { selectBackend } from "./stores/select.js";
import { type EndpointUser, type User, toUser } from "./user.js";

/** Options for `lockEndpoint`. */
export interface EndpointOptions {
  /**
   * Returns the request's user if they may take and observe the lock `name`, and otherwise `null`. It runs for every
   * request, after the body was read. Allow only your own names: on Redis, a name can be any key. If it throws, the
   * request is not executed, and the page retries. `observing` is `true` if the request only reads who holds the lock.
   * For a list, it runs once for each name.
   */
  authorize(this: void, request: Request, name: string, observing?: boolean): EndpointUser | PromiseLike<EndpointUser>;
  /**
   * Returns `true` if `user` may take the lock `name` from `holder`, who may be the same user. Without it, every
   * take-over is refused. **With it, no grant of this endpoint has the time guarantee**: the old holder relies on its
   * lease until its next request. Write only through `verify` and a fence, and refuse the names of your jobs here.
   */
  allowTakeOver?:
    ((user: User, holder: User, name: string, request: Request) => boolean | PromiseLike<boolean>) | undefined;
  /** The longest TTL that a page may ask for, in ms. A longer one is refused. Default: 60,000. */
  maxTtl?: number | undefined;
  /**
   * Other origins whose pages are served, such as `"https://app.example.com"`. They can act with the user's login. Route
   * OPTIONS to the endpoint too, which answers their preflights. Default: none. Chromium sends a preflight before every
   * request.
   */
  origins?: readonly string[] | undefined;
  /**
   * Receives what the page does not see: failures of the store and of the hooks, and why an origin was refused.
   * Default: `console.error`.
   */
  onError?: ((error: unknown) => void) | undefined;
}

/** Answers the requests of `http()`, the store of `tenure/http`. */
export interface LockEndpoint {
  (request: Request): Promise<Response>;
  /**
   * Asks the store whether `user` holds the lock `name` now, with the grant that the page's `proof` names, and returns
   * its token for the fenced write. Otherwise it rejects with `LeaseLostError`, or with a `StoreError` if the store
   * fails. It never acquires or extends a lease. `user` is what `authorize` returns; that is not called. A missing user
   * or a malformed proof also gives `LeaseLostError`. The store has 5 s to answer.
   */
  verify(user: EndpointUser, name: string, proof: unknown): Promise<Token>;
}

/** It is not a member of `LockEndpoint`, because applications implement that type in wrappers and mocks. */
type Releasing = {
  /**
   * Releases the grant that `proof` names, for a page that could not wait for its last save. Call it after that save's
   * write, also if that has failed. It does nothing if the grant has ended, or is not this user's. A failure of the store
   * only goes to `onError`, because the lease expires anyway.
   */
  release(user: EndpointUser, name: string, proof: unknown): Promise<void>;
};

/**
 * Returns a request handler that lets pages take exclusive locks and hold elections without access to `store`, which is
 * from `redis()`, `postgres()`, `durableObject()` or `memory()`. It keeps no state, and is cheap to create.
 */
export function lockEndpoint(store: Store, options: EndpointOptions): LockEndpoint & Releasing {
  const backend = selectBackend(store);
  const { authorize, allowTakeOver, maxTtl = 60_000, onError = logError } = checkOptions(options);
  const origins = toOrigins(options.origins);
  // A hook that fails must not change the response.
  const report = (error: unknown) => void Promise.resolve(error).then(onError).catch(logError);

  async function endpoint(request: Request): Promise<Response> {
    if (typeof request?.headers?.get !== "function") {
      throw new TypeError("a lock endpoint takes a Request of the Fetch API, such as c.req.raw in Hono");
    }
    let id: string | undefined;
    try {
      checkOrigin(request, origins);
      const body = await readBody(request);
      if (isHex(body.id)) id = body.id;
      return respond(200, id, await answer(request, body));
    } catch (error) {
      const rejection = error instanceof Rejection ? error : storeFailed(error);
      if ("cause" in rejection) report(rejection.cause);
      return respond(rejection.status, id, rejection.reply);
    }
  }

  async function answer(request: Request, body: Record<string, unknown>): Promise<WireReply> {
    checkEnvelope(body);
    const allows: Context["allowTakeOver"] =
      allowTakeOver && ((...asked) => callHook("allowTakeOver", () => allowTakeOver(...asked, request), toPermission));
    const context = { store, backend, report, allowTakeOver: allows, arrived: performance.now() };
    const observing = body.kind === "observe" || body.kind === "list";
    const userOf = (name: string) => callHook("authorize", () => authorize(request, name, observing), toUser);
    if (body.kind === "list") {
      return list(readNames(body), async (name) => (wasm().is_reserved_name(name) ? undefined : userOf(name)), context);
    }
    const name = readName(body.name);
    const user = await userOf(name);
    if (!user) throw new Rejection("denied", "the user is not logged in, or may not use this lock");
    return execute(readRequest(body, name, maxTtl), name, user, context);
  }

  async function verify(given: EndpointUser, lock: string, proof: unknown): Promise<Token> {
    const [user, name, claimed] = [toUser(given), toName(lock), readProof(proof)];
    if (!user) throw notHeld(name, "there is no authorised user");
    if (!claimed) throw notHeld(name, "the proof is not a text from the store's proof(lease)");
    const grant = { name, nonce: await storeNonce(user.id, name, claimed.nonce), token: BigInt(claimed.token) };
    if (await askDirectly((signal) => backend.holds(grant, signal))) return grant.token;
    throw notHeld(name, "this user does not hold the lock with this proof");
  }

  async function release(given: EndpointUser, lock: string, proof: unknown): Promise<void> {
    const user = toUser(given);
    const name = toName(lock);
    const claimed = readProof(proof);
    if (!user || !claimed) return;

    const context = { store, backend, report, allowTakeOver: undefined, arrived: performance.now() };
    await execute({ kind: "release", nonce: claimed.nonce }, name, user, context).catch(report);
  }

  return Object.assign(withCors(origins, endpoint), { verify, release });
}

function checkOptions(options: EndpointOptions): EndpointOptions {
  if (typeof options?.authorize !== "function") {
    throw new TypeError("lockEndpoint() needs authorize(request, name), which returns the user's ID or null");
  }
  const { maxTtl } = options;
  if (maxTtl !== undefined && !(Number.isSafeInteger(maxTtl) && maxTtl > 0)) {
    throw new RangeError("maxTtl must be a whole number of milliseconds from 1");
  }
  for (const hook of ["allowTakeOver", "onError"] as const) {
    if (!["undefined", "function"].includes(typeof options[hook])) throw new TypeError(`${hook} must be a function`);
  }
  warnOfUnknown(options, ["authorize", "allowTakeOver", "maxTtl", "origins", "onError"], warner({}));
  return options;
}

/** Calls one of the application's hooks, and converts its result. */
async function callHook<Given, Result>(
  hook: string,
  call: () => Given | PromiseLike<Given>,
  convert: (given: Given) => Result,
): Promise<Result> {
  const failed = (failure: WireError["failure"]) => (cause: unknown) =>
    Promise.reject(new Rejection("application", `${hook} failed; see the server's log`, { failure, cause }));
  // An error may pass, like an outage of the sessions' database. An invalid result does not.
  const given = await Promise.resolve().then(call).catch(failed("notSent"));
  return Promise.resolve(given).then(convert).catch(failed("refused"));
}

function toPermission(given: unknown): boolean {
  if (given && given !== true) throw new TypeError("allowTakeOver must return true or false");
  return given === true;
}

function respond(status: number, id: string | undefined, reply: WireReply | WireError): Response {
  const headers = new Headers({ "Cache-Control": "no-store" });
  if (status === 405) headers.set("Allow", "POST");
  // On Node, the next request on this connection would wait behind the unread rest of the body.
  if (status === 413) headers.set("Connection", "close");
  return Response.json({ tenure: VERSION, id, ...reply }, { status, headers });
}

function notHeld(name: string, why: string): LeaseLostError {
  return Object.assign(new LeaseLostError(name, "gone"), { message: `the lease could not be verified: ${why}` });
}
