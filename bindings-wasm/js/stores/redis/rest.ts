// Redis over HTTP, as hosted services such as Upstash offer it: a POST of the command as a JSON array, answered by
// `{"result": …}` or `{"error": "…"}`.
import { StoreError } from "../../errors.js";
import { httpKind } from "../failures.js";
import { outlivingPage } from "../keepalive.js";
import { HTTP_SILENCE } from "../optional-queries.js";
import { type HttpOptions, httpAddress, httpSecrets, post } from "../post.js";
import { isTemporary } from "../self-check.js";
import { type Answer, type Command, type Timeout, type Transport, toAnswer } from "./transport.js";

export function restTransport(url: string, options: HttpOptions): Transport {
  httpAddress(url, options, ", or in Node with redis:// or rediss://");

  async function send(command: Command, timeout: Timeout): Promise<Answer> {
    if (command.some((argument) => typeof argument !== "string")) throw new TypeError("over HTTP, values are strings");
    const response = await post(url, JSON.stringify(command), timeout.signal, outlivingPage(timeout, options));
    const { status } = response;
    const body = Object(await response.json().catch(() => undefined)) as { error?: unknown; result?: unknown };
    const { error } = body;
    // Some gateways report a forbidden command with status 500.
    const temporary = isTemporary(status) && !/NOPERM|unknown (sub)?command/.test(`${error}`);
    if (typeof error === "string" && (status !== 401 || /^[A-Z]+ /.test(error))) {
      return { error, ...(temporary && { failedWith: status }) };
    }
    if ("result" in body) return toAnswer(body.result);
    const denied = status === 401 || status === 403;
    const message = `HTTP status ${status} without a Redis reply: check the ${denied ? "token" : "address"}`;
    const failure = denied ? ({ kind: "refused", permanent: true } as const) : ({ kind: "unknown" } as const);
    throw new StoreError(failure, message, { kind: httpKind(status), code: `${status}` });
  }

  const connection = { send };
  return { secrets: httpSecrets(url, options), silence: HTTP_SILENCE, connect: () => connection };
}
