// Checks the HTTP request of a page, and reads its body.
import { Rejection } from "./rejection.js";

/** In bytes. The longest name and value fit even if JSON escapes every byte. */
const MAX_BODY = 32_768;

/** Returns the fields of the JSON body, or throws a `Rejection`. */
export async function readBody(request: Request): Promise<Record<string, unknown>> {
  if (request.method !== "POST") throw new Rejection("method", "only POST is allowed");
  // No form can send this type, and no other origin without a preflight.
  if (!/^application\/json\s*(;|$)/i.test(request.headers.get("Content-Type") ?? "")) {
    throw new Rejection("content_type", "the content type must be application/json");
  }
  const bytes = request.body && !request.bodyUsed ? await readBounded(request.body) : undefined;
  if (!bytes?.length) throw new Rejection("malformed", "the body is empty: mount the endpoint before any body parser");
  try {
    return Object(JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(bytes)));
  } catch {
    throw new Rejection("malformed", "the body is not JSON in UTF-8");
  }
}

export function checkSize(bytes: number): void {
  if (bytes > MAX_BODY) throw new Rejection("too_large", `a body has at most ${MAX_BODY} bytes`);
}

function readFailed(error: unknown): never {
  throw error instanceof Rejection ? error : new Rejection("malformed", "the body was cut off", { failure: "notSent" });
}

/** `Content-Length` may be missing or wrong, so the bytes are counted. */
async function readBounded(body: ReadableStream<Uint8Array>): Promise<Uint8Array> {
  const [reader, bytes] = [body.getReader(), new Uint8Array(MAX_BODY)];
  for (let length = 0; ;) {
    const { value, done } = await reader.read().catch(readFailed);
    if (done) return bytes.subarray(0, length);
    // The stream is not cancelled, because Node would close the connection before the response.
    checkSize(length + value.length);
    bytes.set(value, length);
    length += value.length;
  }
}
