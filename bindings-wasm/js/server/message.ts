// Checks the fields that a page has sent.
import { toName, toValue } from "../arguments.js";
import { wasm } from "../module.js";
import { VERSION, type WireRequest } from "../stores/http/wire.js";
import { Rejection } from "./rejection.js";

const ENVELOPE = ["tenure", "id", "name", "kind"];

const CHECKS = {
  nonce: isHex,
  token: isToken,
  ttl: (value: unknown) => Number.isInteger(value) && Number(value) > 0,
  // Observers read an edition as 32 bits, and fail on a larger one.
  edition: (value: unknown) => Number.isInteger(value) && Number(value) >= 0 && Number(value) < 2 ** 32,
  value: (value: unknown) => typeof value === "string",
};

const FIELDS = new Map<unknown, (keyof typeof CHECKS)[]>([
  ["acquire", ["nonce", "ttl"]],
  ["renew", ["nonce", "token", "ttl"]],
  ["release", ["nonce"]],
  ["publish", ["nonce", "token", "edition", "value"]],
  ["observe", []],
]);

/** Checks as much as `authorize` needs, and returns the lock's name. */
export function readName({ tenure, id, name }: Record<string, unknown>): string {
  if (tenure !== VERSION) throw new Rejection("version", `only version ${VERSION} of the protocol is supported`);
  if (!isHex(id)) throw invalid("id");
  if (typeof name !== "string") throw invalid("name");
  return converted(toName, name);
}

/** Checks the rest. */
export function readRequest(body: Record<string, unknown>, name: string, maxTtl: number): WireRequest {
  const fields = FIELDS.get(body.kind);
  if (!fields) throw unsupported("request", body.kind);
  // To ignore a field such as `mode` would grant something other than what was asked for.
  const extra = Object.keys(body).find((key) => ![...ENVELOPE, ...fields].includes(key));
  if (extra !== undefined) throw unsupported("field", extra);
  for (const field of fields) if (!CHECKS[field](body[field])) throw invalid(field);
  converted(toValue, body.value);
  if (Number(body.ttl) > maxTtl) throw new Rejection("ttl", `the ttl is above the endpoint's maxTtl of ${maxTtl} ms`);
  if (wasm().is_reserved_name(name)) throw new Rejection("reserved", "this name or its suffix is reserved");
  return body as WireRequest;
}

/** Splits the text of `HttpStore.proof`, unless it is malformed. */
export function readProof(proof: unknown): { token: string; nonce: string } | undefined {
  const [token, nonce, rest] = typeof proof === "string" ? proof.split(".", 3) : [];
  return isToken(token) && isHex(nonce) && rest === undefined ? { token, nonce } : undefined;
}

export function isHex(value: unknown): value is string {
  return typeof value === "string" && /^[\da-f]{32}$/.test(value);
}

function isToken(value: unknown): value is string {
  return typeof value === "string" && /^[1-9]\d{0,18}$/.test(value) && BigInt(value) < 2n ** 63n;
}

function converted(convert: (value: unknown) => string, value: unknown): string {
  try {
    return convert(value);
  } catch (error) {
    throw new Rejection("malformed", (error as Error).message);
  }
}

function invalid(field: string): Rejection {
  return new Rejection("malformed", `the field "${field}" is missing or invalid`);
}

function unsupported(what: string, name: unknown): Rejection {
  const subject = typeof name === "string" && /^\w{1,32}$/.test(name) ? `the ${what} "${name}"` : `this ${what}`;
  return new Rejection(
    "unsupported",
    `${subject} is not supported: only exclusive locks and elections are, by polling`,
  );
}
