import type { HttpResponse, Message } from "../generated/types.js";
import { type Closable, closable } from "../base/lifetime.js";
import type { Store } from "../base/store.js";
import type { Sendable } from "./backlog.js";
import { type Exchange, acquires, ask, converse, run, toSight } from "./converse.js";
import { type ServerError, httpKind, kindOf } from "./failures.js";
import { outlivingPage } from "./keepalive.js";
import { lingeringFetch } from "./lingering-fetch.js";
import { type HttpOptions, explained, httpAddress, send } from "./post.js";
import { type Findings, SelfCheck, isTemporary, storeWarner } from "./self-check.js";
import { SendWindow } from "./send-window.js";
import { connectTimeoutIn } from "./timeouts.js";

/**
 * Returns a store in which each lock is a lease on a blob in this Azure Storage container. Authenticate with a shared
 * access signature in the URL that allows read, write and create, or with an `Authorization` header. The TTL is clamped
 * to between 15 and 60 s. The account is checked before the first lock, which creates the empty blob `~probe`.
 */
export function azureBlob(container: string, options: HttpOptions = {}): Store & Closable {
  httpAddress(container, options);
  const connectTimeout = connectTimeoutIn(container);
  const check = new SelfCheck(storeWarner(options, ["headers", "fetch"]), connectTimeout);
  options = { ...options, fetch: options.fetch ?? lingeringFetch(connectTimeout) };
  const sendWindow = new SendWindow("Azure Blob Storage");
  const perform = <T>(call: Sendable, operation: (http: HttpOptions) => Promise<T>) =>
    sendWindow.run(call, () => explained(container, options, readError, operation));
  const ensure = (signal: AbortSignal, http: HttpOptions) =>
    check.ensure(signal, (timeout) => readSettings(container, true, http, timeout));
  const checked =
    (signal: AbortSignal, http: HttpOptions, value?: Uint8Array<ArrayBuffer>) => async (message: Message) => {
      await ensure(signal, http);
      return request(container, message, http, signal, value);
    };
  return closable<Store>({
    madeBy: "azureBlob",
    quantum: 1e6,
    leaders: {
      proclaim: (lock, leader, value, signal) =>
        perform({ signal }, (http) =>
          run("azure_proclaim", { lock, leader, value }, checked(signal, http, new TextEncoder().encode(value))),
        ),
      look: (lock, signal) =>
        perform({ signal }, (http) => run("azure_look", lock, checked(signal, http))).then(toSight),
    },
    isTaken: (lock, { signal }) =>
      perform({ signal }, async (http) => {
        await ensure(signal, http);
        return ask("azure_taken", lock, overHttp(container, http, signal));
      }),
    ask: (call) =>
      perform(call, async (http) => {
        if (acquires(call)) await ensure(call.signal, http);
        return converse(
          "azure_blob",
          call,
          keepingMetadata(overHttp(container, outlivingPage(call, http), call.signal)),
        );
      }),
  });
}

/** Writing the counter replaces all of a blob's metadata, so this adds the other items of the previous response. */
function keepingMetadata(exchange: Exchange): Exchange {
  let others = "";
  return async (path, body) => {
    const head = new TextDecoder().decode(body);
    const answer = await exchange(
      path,
      head.includes("comp=metadata") ? new TextEncoder().encode(head + others) : body,
    );
    others = (new TextDecoder().decode(answer).match(/\nx-ms-meta-(?!tenure[01]:).*/g) ?? []).join("");
    return answer;
  };
}

/** Only the first line of the message is quoted: the rest of the body may repeat a signature. @internal */
export function readError({ status, headers }: Response, body: string): ServerError {
  const code = /^\w{1,80}$/.exec(headers.get("x-ms-error-code") ?? "")?.[0] ?? `${status}`;
  const kind = kindOf(code, {
    authentication: /Authentication/,
    not_initialised: /ContainerNotFound/,
    overloaded: /ServerBusy/,
  });
  return { kind: kind === "other" ? httpKind(status) : kind, code, text: /<Message>([^<\n]*)/.exec(body)?.[1] ?? "" };
}

/** Checks the account that `address` is in. @internal */
export async function readSettings(
  address: string,
  isContainer: boolean,
  options: HttpOptions,
  signal: AbortSignal,
): Promise<Findings> {
  let failedWith: number | undefined;
  const concerns = await ask("azure_settings", isContainer, async (blob, head) => {
    const answer = await overHttp(address, options, signal)(blob, head);
    const status = Number.parseInt(new TextDecoder().decode(answer));
    if (isTemporary(status)) failedWith = status;
    return answer;
  });
  return { concerns, failedWith };
}

/**
 * Sends what the dialect gives the heads of to this address, or to a blob below it, and gives back the heads of the answers.
 * `pages` are for writing.
 */
export function overHttp(
  address: string,
  options: HttpOptions,
  signal: AbortSignal | undefined,
  pages?: Uint8Array<ArrayBuffer>,
): Exchange {
  return async (path, body) => (await request(address, { path, body }, options, signal, pages)).head;
}

/** Sends a request whose head is the message's body. `content` is the body of a `PUT`. */
async function request(
  address: string,
  { path: blob, body: head }: Message,
  options: HttpOptions,
  signal: AbortSignal | undefined,
  content: Uint8Array<ArrayBuffer> | undefined,
): Promise<HttpResponse> {
  const [start = "", ...lines] = new TextDecoder().decode(head).split("\n");
  const [method = "", query = ""] = start.split(" ");
  const url = new URL(address);
  if (blob) url.pathname = url.pathname.replace(/\/*$/, `/${blob}`);
  url.search = [url.search.slice(1), query].filter(Boolean).join("&");
  const headers = Object.fromEntries(lines.map((line) => line.split(/: (.*)/, 2)));
  const hasContent = method === "PUT" && (query === "" || query === "comp=page");
  const init = { method, headers, body: (hasContent && content) || null, signal: signal ?? null };
  const response = await send(url.href, init, options);
  // Cloudflare's Workers keep the connection of a response that has not been read.
  const body = new Uint8Array(await response.arrayBuffer());
  const fields = Array.from(response.headers, ([name, value]) => `${name}: ${value}`);
  return { head: new TextEncoder().encode([response.status, ...fields].join("\n")), body };
}
