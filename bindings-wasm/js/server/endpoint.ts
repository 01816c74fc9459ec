import { toName } from "../arguments.js";
import { DIRECT_TIMEOUT, askDirectly } from "../direct-request.js";
import { LeaseLostError } from "../errors.js";
import type { Store } from "../store.js";
import { VERSION, type WireError, type WireReply } from "../stores/http/wire.js";
import { warner } from "../stores/self-check.js";
import { warnOfUnknown } from "../unknown-options.js";
import type { Token } from "../vocabulary.js";
import { grantCheck } from "./backend.js";
import { readBody } from "./body.js";
import { isHex, readName, readProof, readRequest } from "./message.js";
import { storeNonce } from "./nonces.js";
import { execute } from "./operations.js";
import { checkOrigin, toOrigins, withCors } from "./origins.js";
import { Rejection, logError, storeFailed } from "./rejection.js";
import { type EndpointUser, type User, toUser } from "./user.js";

/** Options for `lockEndpoint`. */
export interface EndpointOptions {
  /**
   * Returns the request's user if they may take and observe the lock `name`, and otherwise `null`. It runs for every
   * request, after the body was read. Allow only your own names: on Redis, a name can be any key. If it throws, the
   * request is not executed, and the page retries.
   */
  authorize: (request: Request, name: string) => EndpointUser | PromiseLike<EndpointUser>;
  /** The longest TTL that a page may ask for, in ms. A longer one is refused. Default: 60,000. */
  maxTtl?: number | undefined;
  /**
   * Other origins whose pages are served, such as `"https://app.example.com"`. They can act with the user's login. Route
   * OPTIONS to the endpoint too, which answers their preflights. Default: none.
   */
  origins?: readonly string[] | undefined;
  /**
   * Receives what the page does not see: failures of the store and of `authorize`, and why an origin was refused.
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
   * fails. It never acquires or extends a lease. `user` is what `authorize` returns; that is not called.
   */
  verify(user: EndpointUser, name: string, proof: unknown): Promise<Token>;
}

/**
 * Returns a request handler that lets pages take exclusive locks and hold elections without access to `store`, which is
 * from `redis()`, `postgres()`, `durableObject()` or `memory()`. It keeps no state, and is cheap to create.
 */
export function lockEndpoint(store: Store, options: EndpointOptions): LockEndpoint {
  const holds = grantCheck(store);
  const { authorize, maxTtl = 60_000, onError = logError } = checkOptions(options);
  const origins = toOrigins(options.origins);

  async function endpoint(request: Request): Promise<Response> {
    if (typeof request?.headers?.get !== "function") {
      throw new TypeError("a lock endpoint takes a Request of the Fetch API, such as c.req.raw in Hono");
    }
    let id: string | undefined;
    try {
      checkOrigin(request, origins);
      const body = await readBody(request);
      if (isHex(body.id)) id = body.id;
      const name = readName(body);
      const user = await authorized(async () => authorize(request, name));
      const asked = readRequest(body, name, maxTtl);
      // This does not wait for a slow connect, after which the page may have given up.
      const signal = AbortSignal.timeout(DIRECT_TIMEOUT);
      return respond(200, id, await execute(asked, { store, holds, user, name, signal }));
    } catch (error) {
      const rejection = error instanceof Rejection ? error : storeFailed(error);
      // A hook that fails must not change the response.
      if ("cause" in rejection) Promise.resolve(rejection.cause).then(onError).catch(logError);
      return respond(rejection.status, id, rejection.reply);
    }
  }

  async function verify(given: EndpointUser, lock: string, proof: unknown): Promise<Token> {
    const [user, name, claimed] = [toUser(given), toName(lock), readProof(proof)];
    if (!user) throw notHeld(name, "there is no authorised user");
    if (!claimed) throw notHeld(name, "the proof is not a text from the store's proof(lease)");
    const grant = { name, nonce: await storeNonce(user.id, name, claimed.nonce), token: BigInt(claimed.token) };
    if (await askDirectly((signal) => holds(grant, signal))) return grant.token;
    throw notHeld(name, "this user does not hold the lock with this proof");
  }

  return Object.assign(withCors(origins, endpoint), { verify });
}

function checkOptions(options: EndpointOptions): EndpointOptions {
  if (typeof options?.authorize !== "function") {
    throw new TypeError("lockEndpoint() needs authorize(request, name), which returns the user's ID or null");
  }
  const { maxTtl, onError } = options;
  if (maxTtl !== undefined && !(Number.isSafeInteger(maxTtl) && maxTtl > 0)) {
    throw new RangeError("maxTtl must be a whole number of milliseconds from 1");
  }
  if (onError !== undefined && typeof onError !== "function") throw new TypeError("onError must be a function");
  warnOfUnknown(options, ["authorize", "maxTtl", "origins", "onError"], warner({}));
  return options;
}

async function authorized(authorize: () => Promise<EndpointUser>): Promise<User> {
  const failed = (failure: WireError["failure"]) => (cause: unknown) =>
    Promise.reject(new Rejection("application", "authorize failed; see the server's log", { failure, cause }));
  // An error may pass, like an outage of the sessions' database. An invalid result does not.
  const given = await authorize().catch(failed("notSent"));
  const user = await Promise.resolve(given).then(toUser).catch(failed("refused"));
  if (!user) throw new Rejection("denied", "the user is not logged in, or may not use this lock");
  return user;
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
