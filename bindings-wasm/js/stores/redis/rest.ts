// Redis over HTTP, as hosted services such as Upstash offer it: a POST of the command as a JSON array, answered by
// `{"result": …}` or `{"error": "…"}`.
import { StoreError } from "../../base/errors.js";
import { onAbort } from "../../base/store.js";
import { deniesAccess, httpDenial, httpKind } from "../failures.js";
import { outlivingPage } from "../keepalive.js";
import { lingeringFetch } from "../lingering-fetch.js";
import { HTTP_SILENCE } from "../optional-queries.js";
import { type HttpOptions, httpAddress, httpSecrets, post } from "../post.js";
import { isTemporary } from "../self-check.js";
import { connectTimeoutIn } from "../timeouts.js";
import { type Answer, type Command, type Timeout, type Transport, toAnswer } from "./transport.js";

/** Errors that the dialect understands, whatever their status. */
const KNOWN_REFUSAL = /^(NOAUTH|WRONGPASS|NOPERM|NOSCRIPT) |^ERR .*(ACL failure|user executing the script)/;

/** The queries of the self-check, which a gateway may forbid although it allows locks. */
const QUERY = /^(INFO|CONFIG|PUBSUB)$/;

export function restTransport(url: string, options: HttpOptions): Transport {
  httpAddress(url, options, ", or in Node with redis:// or rediss://");
  const connectTimeout = connectTimeoutIn(url);
  options = { ...options, fetch: options.fetch ?? lingeringFetch(connectTimeout) };

  /** Each request has its own signal, because that of a fence's caller would collect the listeners of all. */
  function send(command: Command, timeout: Timeout): Promise<Answer> {
    const own = new AbortController();
    const settle = onAbort(timeout, () => own.abort(timeout.signal.reason));
    return exchange(command, timeout, own.signal).finally(settle);
  }

  async function exchange(command: Command, timeout: Timeout, signal: AbortSignal): Promise<Answer> {
    if (command.some((argument) => typeof argument !== "string")) throw new TypeError("over HTTP, values are strings");
    const response = await post(url, JSON.stringify(command), signal, outlivingPage(timeout, options));
    const { status } = response;
    const body = Object(await response.json().catch(() => undefined)) as { error?: unknown; result?: unknown };
    const { error } = body;
    // Some gateways report a forbidden command with status 500.
    const temporary = isTemporary(status) && !/NOPERM|unknown (sub)?command/.test(`${error}`);
    const denied = deniesAccess(status);
    const isForbiddenQuery = status === 403 && QUERY.test(`${command[0]}`);
    if (typeof error === "string" && (!denied || isForbiddenQuery || KNOWN_REFUSAL.test(error))) {
      return { error, ...(temporary && { failedWith: status }) };
    }
    if (denied) throw httpDenial(status);
    if ("result" in body) return toAnswer(body.result);
    const message = `HTTP status ${status} without a Redis reply: check the address`;
    throw new StoreError({ kind: "unknown" }, message, { kind: httpKind(status), code: `${status}` });
  }

  const connection = { send };
  return { secrets: httpSecrets(url, options), silence: HTTP_SILENCE, connectTimeout, connect: () => connection };
}
