import { entropy } from "../runtime/entropy.js";
import type { StoreError } from "../base/errors.js";
import type { EtcdKey, EtcdQueue } from "../generated/types.js";
import { type Closable, closable } from "../base/lifetime.js";
import type { Call, Store } from "../base/store.js";
import type { Reply } from "../base/vocabulary.js";
import { unsupported } from "./address.js";
import type { Sendable } from "./backlog.js";
import { type Exchange, acquires, ask, bounded, converse, run, toSight } from "./converse.js";
import { type ServerError, deniesAccess, httpDenial, httpKind, isDenied, kindOf, naming } from "./failures.js";
import { hurriedAtPageHide, outlivingPage } from "./keepalive.js";
import { lingeringFetch } from "./lingering-fetch.js";
import { HTTP_SILENCE, OptionalQueries } from "./optional-queries.js";
import { type HttpOptions, explained, httpAddress, post } from "./post.js";
import { type Findings, SelfCheck, checkFailed, isTemporary, storeWarner } from "./self-check.js";
import { SendWindow } from "./send-window.js";
import { connectTimeoutIn } from "./timeouts.js";

/** How long after the end of a watch a look is worth it, in ms: a proxy may end each one at once. */
const PAUSE = 1_000;

/** The response to a read that finds nothing. */
const NO_KEY = '{"header":{"revision":"1"}}';

/**
 * Returns a store on the JSON gateway of etcd 3.4 or later: `etcd("http://127.0.0.1:2379")`. Its locks exclude those of
 * `etcdctl lock` and of Tenure's other clients. The member is checked before the first lock, and refused if unsafe. If
 * only the watch is forbidden, waiters poll.
 */
export function etcd(url: string, options: HttpOptions = {}): Store & Closable {
  const { origin, pathname, searchParams } = httpAddress(url, options);
  searchParams.delete("connect_timeout");
  const [option] = searchParams;
  if (option) throw unsupported(...option, "an etcd URL takes only connect_timeout");
  const base = origin + pathname.replace(/\/+$/, "");
  const connectTimeout = connectTimeoutIn(url);
  const check = new SelfCheck(storeWarner(options, ["headers", "fetch"]), connectTimeout);
  options = { ...options, fetch: options.fetch ?? lingeringFetch(connectTimeout) };
  const sendWindow = new SendWindow("etcd");
  const perform = <T>(key: string, call: Sendable, operation: (http: HttpOptions) => Promise<T>) =>
    sendWindow
      .run(call, () => explained(base, options, readError, operation))
      .catch((error: unknown) => Promise.reject(naming(error, [key])));
  const checked =
    (signal: AbortSignal, http: HttpOptions): Exchange =>
    async (path, body) => {
      await check.ensure(signal, (timeout) => readSettings(base, http, timeout));
      return readBody(await post(base + path, body, signal, http));
    };
  const forLock =
    (call: Call, http: HttpOptions): Exchange =>
    async (path, body) => {
      if (acquires(call)) await check.ensure(call.signal, (timeout) => readSettings(base, http, timeout));
      const response = await post(base + path, body, call.signal, outlivingPage(call, http));
      const watches = path === "/v3/watch" && response.ok;
      return watches ? follow(response, call) : readBody(response);
    };
  /** A release reads its key and then revokes its lease. A page that is closed can send only one request. */
  const revoke = (call: Call) =>
    converse("etcd_gateway", call, async (path, body) =>
      path.endsWith("/revoke") ? forLock(call, options)(path, body) : new TextEncoder().encode(NO_KEY),
    );
  const execute = (call: Call, operation: (http: HttpOptions) => Promise<Reply>) =>
    hurriedAtPageHide(call, () => perform(`${call.lock}/`, call, operation), revoke);
  const readers: Store = {
    waiting: "queue",
    ask: (call) =>
      execute(call, (http) =>
        run("etcd_reader", { lock: call.lock, request: call.request }, async ({ path, body }) =>
          readQueue(bounded(await forLock(call, http)(path, body))),
        ),
      ),
  };
  return closable<Store>({
    madeBy: "etcd",
    leaders: {
      proclaim: (lock, leader, value, signal) =>
        perform(`${lock}/`, { signal }, (http) => ask("etcd_proclaim", { lock, leader, value }, checked(signal, http))),
      look: (lock, signal) =>
        perform(`${lock}/`, { signal }, (http) => ask("etcd_look", lock, checked(signal, http))).then(toSight),
    },
    waiting: "queue",
    ask: (call) => execute(call, (http) => converse("etcd_gateway", call, forLock(call, http))),
    isTaken: (lock, { signal }) =>
      perform(`${lock}/`, { signal }, (http) => ask("etcd_taken", lock, checked(signal, http))),
    sharing: { readers },
    raiseFence: (resource, token, signal) =>
      perform(`${resource}:fence:1`, { signal }, (http) =>
        ask("etcd_fence", { resource, token }, checked(signal, http)),
      ),
  });
}

/**
 * The dialect sees no status. It would retry after a proxy's refusal, and after a stale token, although a cluster has
 * logged in again by now. It does get etcd's own `PermissionDenied`, which it can classify.
 */
async function readBody(response: Response): Promise<Uint8Array> {
  const { status } = response;
  const body = new Uint8Array(await response.arrayBuffer());
  if (deniesAccess(status) && !/code":\s*7\b/.test(new TextDecoder().decode(body))) throw httpDenial(status);
  return body;
}

type Range = { kvs?: Record<string, string | undefined>[] };

/** Adds the keys of each range to a response. Without them, the dialect accepts no response that should have some. */
function readQueue(body: Uint8Array): EtcdQueue {
  const bytes = (base64 = "") => Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
  const keys = ({ kvs = [] }: Range): EtcdKey[] =>
    kvs.map(({ key, value, create_revision: created = 0, mod_revision: modified = 0, lease = 0 }) => ({
      key: bytes(key),
      value: bytes(value),
      created: BigInt(created),
      modified: BigInt(modified),
      lease: BigInt.asUintN(64, BigInt(lease)),
    }));
  try {
    const json = JSON.parse(new TextDecoder().decode(body)) as Range & { responses?: { response_range?: Range }[] };
    return { body, ranges: (json.responses?.flatMap((one) => one.response_range ?? []) ?? [json]).map(keys) };
  } catch {
    return { body, ranges: [] };
  }
}

/** The code is gRPC's. */
function readError({ status }: Response, body: string): ServerError {
  const text = /"message":\s*"([^"]*)"/.exec(body)?.[1] ?? "";
  const kind = kindOf(text, {
    authentication: /authentication failed|user name is empty|invalid auth token/,
    permission: /permission denied/,
    overloaded: /too many requests|database space exceeded/,
  });
  return {
    kind: kind === "other" ? httpKind(status) : kind,
    code: /code":\s*(\d+)/.exec(body)?.[1] ?? `${status}`,
    text,
  };
}

async function readSettings(base: string, options: HttpOptions, signal: AbortSignal): Promise<Findings> {
  const queries = new OptionalQueries(HTTP_SILENCE);
  const probe = (signal: AbortSignal) =>
    ask("etcd_gateway", { lock: "probe", request: { kind: "release", nonce: entropy() } }, async (path, body) =>
      readBody(await post(base + path, body, signal, options)),
    ).catch((error: unknown) => {
      // This is an answer too, and a user with the least rights gets it.
      if (!isDenied(error) && (error as StoreError).kind !== "permission") throw error;
    });
  const concerns = await ask("etcd_settings", undefined, async (path, query) => {
    const send = async (signal: AbortSignal) => {
      const response = await post(base + path, query, signal, options);
      const body = await response.text();
      if (response.status === 401) throw httpDenial(401);
      // Some releases deny access with status 500.
      const temporary = isTemporary(response.status) || /invalid auth token/.test(body);
      if (temporary && !/permission denied|user name is empty/.test(body)) throw checkFailed(response.status);
      return body;
    };
    return new TextEncoder().encode((await queries.ask(path, signal, send, probe)) ?? "");
  });
  return { concerns };
}

/** Gives back the first line, and takes what comes later for a hint, and so the end, after a pause. */
async function follow(response: Response, call: Call): Promise<Uint8Array> {
  const reader = response.body!.getReader();
  const first = await reader.read();
  const hint = () => {
    if (call.signal.aborted) return;
    call.hint();
    void reader.cancel().catch(() => {});
  };
  const ended = () => void (call.signal.aborted || setTimeout(hint, PAUSE));
  reader.read().then(({ done }) => (done ? ended() : hint()), ended);
  return first.value ?? new Uint8Array();
}
