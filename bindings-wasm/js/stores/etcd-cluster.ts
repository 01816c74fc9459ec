// What an `etcd://` address adds to one member's gateway: several members, and a login.
import type { Store } from "../store.js";
import { parsed } from "./address.js";
import { etcd } from "./etcd.js";
import type { StoreOptions } from "./self-check.js";

/** etcd's words for a token that has expired, that another member issued, or that was not needed before. */
const STALE_TOKEN = /invalid auth token|revision of auth store is old|user name is empty/;

/** Uses one member until a request to it fails, and then the next. */
export function etcdCluster(
  addresses: string[],
  login: { name: string; password: string } | undefined,
  options: StoreOptions,
): Store {
  const members = addresses.map((address) => parsed(address).origin);
  let current = 0;
  let token: string | undefined;

  async function toMember(origin: string, path: string, init: RequestInit): Promise<Response> {
    for (let fresh = false; ; fresh = true) {
      if (login && token === undefined) {
        const response = await fetch(`${origin}/v3/auth/authenticate`, { ...init, body: JSON.stringify(login) });
        const body = await response.text();
        if (!response.ok && !/authentication is not enabled/.test(body)) return new Response(body, response);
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

  const toCluster: typeof fetch = async (url, init = {}) => {
    const index = current;
    const next = (index + 1) % members.length;
    try {
      const response = await toMember(members[index]!, new URL(`${url}`).pathname, init);
      if (response.status === 503) current = next;
      return response;
    } catch (error) {
      current = next;
      throw error;
    }
  };
  return etcd(members[0]!, { ...options, fetch: toCluster });
}
