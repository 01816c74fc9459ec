import type { Call, Store } from "../store.js";
import { unsupported } from "./address.js";
import { type Exchange, acquires, ask, converse, toSight } from "./converse.js";
import { type HttpOptions, httpAddress, post } from "./post.js";
import { type Findings, SelfCheck, isTemporary, warner } from "./self-check.js";

/** How long after the end of a watch a look is worth it, in ms: a proxy may end each one at once. */
const PAUSE = 1_000;

/**
 * Returns a store on the JSON gateway of etcd 3.4 or later: `etcd("http://127.0.0.1:2379")`. Its locks exclude those of
 * `etcdctl lock` and of Tenure's other clients. The member is checked before the first lock, and refused if unsafe.
 */
export function etcd(url: string, options: HttpOptions = {}): Store {
  const { origin, pathname, searchParams } = httpAddress(url, options);
  const [option] = searchParams;
  if (option) throw unsupported(...option, "an etcd URL takes no options");
  const base = origin + pathname.replace(/\/+$/, "");
  const check = new SelfCheck(warner(options));
  const checked =
    (signal: AbortSignal): Exchange =>
    async (path, body) => {
      await check.ensure(signal, (timeout) => readSettings(base, options, timeout));
      return new Uint8Array(await (await post(base + path, body, signal, options)).arrayBuffer());
    };
  return {
    leaders: {
      proclaim: (lock, leader, value, signal) => ask("etcd_proclaim", { lock, leader, value }, checked(signal)),
      look: async (lock, signal) => toSight(await ask("etcd_look", lock, checked(signal))),
    },
    waiting: "queue",
    ask: (call) =>
      converse("etcd_gateway", call, async (path, body) => {
        if (acquires(call)) await check.ensure(call.signal, (timeout) => readSettings(base, options, timeout));
        const response = await post(base + path, body, call.signal, options);
        const watches = path === "/v3/watch" && response.ok;
        return watches ? follow(response, call) : new Uint8Array(await response.arrayBuffer());
      }),
  };
}

async function readSettings(base: string, options: HttpOptions, signal: AbortSignal): Promise<Findings> {
  let failedWith: number | undefined;
  const concerns = await ask("etcd_settings", undefined, async (path, query) => {
    const response = await post(base + path, query, signal, options);
    const body = await response.text();
    // Some releases deny access with status 500.
    const temporary = isTemporary(response.status) || /invalid auth token/.test(body);
    if (temporary && !/permission denied|user name is empty/.test(body)) failedWith = response.status;
    return new TextEncoder().encode(body);
  });
  return { concerns, failedWith };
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
