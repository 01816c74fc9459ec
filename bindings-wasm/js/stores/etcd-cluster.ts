// What an `etcd://` address adds to one member's gateway: several members, and a login.
import { whenAborted } from "../base/abort.js";
import { StoreError } from "../base/errors.js";
import type { Store } from "../base/store.js";
import { parsed } from "./address.js";
import { etcd } from "./etcd.js";
import { networkError, spacesNote } from "./failures.js";
import { lingeringFetch } from "./lingering-fetch.js";
import type { StoreOptions } from "./self-check.js";
import { STAGGER } from "./timeouts.js";

/** etcd's words for a token that has expired, that another member issued, or that was not needed before. */
const STALE_TOKEN = /invalid auth token|revision of auth store is old|user name is empty/;

export interface EtcdLogin {
  name: string;
  /** Called for each new token. */
  password(): string;
}

/** Uses one member until a request to it fails, and then the next one that answers. */
export function etcdCluster(
  addresses: string[],
  login: EtcdLogin | undefined,
  connectTimeout: number,
  options: StoreOptions,
): Store {
  const members = addresses.map((address) => parsed(address).origin);
  const fetch = lingeringFetch(connectTimeout);
  let current = 0;
  let hasAnswered = members.length === 1;
  let token: string | undefined;

  async function toMember(origin: string, path: string, init: RequestInit): Promise<Response> {
    for (let fresh = false; ; fresh = true) {
      if (login && token === undefined) {
        const password = login.password();
        const credentials = JSON.stringify({ name: login.name, password });
        const response = await fetch(`${origin}/v3/auth/authenticate`, { ...init, body: credentials });
        const body = await response.text();
        if (!response.ok && !/authentication is not enabled/.test(body)) {
          return new Response(body.replaceAll("user ID or password", `$&${spacesNote(password)}`), response);
        }
        token = (JSON.parse(body) as { token?: string }).token ?? "";
      }
      const headers = { ...(init.headers as object), ...(token && { Authorization: token }) };
      const response = await fetch(origin + path, { ...init, headers });
      // A keep-alive is a stream, which reports an error in its body. A watch is too, but it does not end.
      if (!login || fresh || (response.ok && !path.endsWith("/keepalive"))) return response;
      const body = await response.text();
      // A request that is refused for its token was not executed.
      if (!STALE_TOKEN.test(body)) return new Response(body, response);
      token = undefined;
    }
  }

  /** Returns the first voting member that answers, from `current` on. A member that hangs still accepts connections. */
  async function choose(init: RequestInit): Promise<number> {
    const [first, done] = [current, new AbortController()];
    const { signal } = done;
    // Vercel's edge runtime has no `AbortSignal.any`.
    const unlisten = whenAborted(init.signal ?? undefined, () => done.abort(init.signal!.reason));
    const ask = async (_: string, turn: number) => {
      if (turn > 0) await new Promise((resolve) => setTimeout(resolve, turn * STAGGER));
      const index = (first + turn) % members.length;
      let status: string;
      try {
        const request = { ...init, body: "{}", signal };
        status = await (await fetch(`${members[index]}/v3/maintenance/status`, request)).text();
      } catch (error) {
        throw networkError(members[index]!, error, false, []);
      }
      if (/"isLearner":\s*true/.test(status)) throw index;
      return index;
    };
    try {
      return await Promise.any(members.map(ask));
    } catch (all) {
      const errors: (StoreError | number)[] = (all as AggregateError).errors;
      // The self-check explains why a learner is refused.
      const learner = errors.find((error) => typeof error === "number");
      if (learner !== undefined) return learner;
      throw ofAllMembers(errors as StoreError[]);
    } finally {
      unlisten();
      done.abort();
    }
  }

  const toCluster: typeof fetch = async (url, init = {}) => {
    if (!hasAnswered) [current, hasAnswered] = [await choose(init), true];
    const index = current;
    const leave = () => ([current, hasAnswered] = [(index + 1) % members.length, members.length === 1]);
    try {
      const response = await toMember(members[index]!, new URL(`${url}`).pathname, init);
      if (response.status === 503) leave();
      return response;
    } catch (error) {
      leave();
      throw networkError(members[index]!, error, true, []);
    }
  };
  return etcd(`${members[0]}?connect_timeout=${connectTimeout}ms`, { ...options, fetch: toCluster });
}

/** Lists each member's error. The result is permanent only if every one is. */
function ofAllMembers(errors: StoreError[]): StoreError {
  const { failure, kind, code, cause } = errors.find((error) => error.failure.kind === "notSent") ?? errors[0]!;
  return new StoreError(failure, errors.map(({ message }) => message).join("; "), { kind, code, cause });
}
