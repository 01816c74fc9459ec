// Checks the fields that a page has sent.
import { toName, toValue } from "../lease/arguments.js";
import { wasm } from "../wasm/module.js";
import { MAX_NAMES, VERSION, type WireRequest } from "../stores/http/wire.js";
import { Rejection } from "./rejection.js";

export type NamedRequest = Exclude<WireRequest, { kind: "list" }>;

const ENVELOPE = ["tenure", "id", "kind"];

const CHECKS = {
  nonce: isHex,
  grant: isHex,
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
  ["takeOver", ["nonce", "ttl", "grant", "token"]],
]);

export function checkEnvelope({ tenure, id }: Record<string, unknown>): void {
  if (tenure !== VERSION) throw new Rejection("version", `only version ${VERSION} of the protocol is supported`);
  if (!isHex(id)) throw invalid("id");
}

export function readName(name: unknown): string {
  if (typeof name !== "string") throw invalid("name");
  return converted(toName, name);
}

/** Checks a `list`, and returns its names. */
export function readNames(body: Record<string, unknown>): string[] {
  const { names } = body;
  refuseOtherFields(body, ["names"]);
  if (!Array.isArray(names) || names.some((name) => typeof name !== "string")) throw invalid("names");
  if (names.length > MAX_NAMES) throw new Rejection("malformed", `a list has at most ${MAX_NAMES} names`);
  return names.map(readName);
}

/** Checks the fields that `authorize` does not need. */
export function readRequest(body: Record<string, unknown>, name: string, maxTtl: number): NamedRequest {
  const fields = FIELDS.get(body.kind);
  if (!fields) throw unsupported("request", body.kind);
  refuseOtherFields(body, ["name", ...fields]);
  for (const field of fields) if (!CHECKS[field](body[field])) throw invalid(field);
  converted(toValue, body.value);
  if (Number(body.ttl) > maxTtl) throw new Rejection("ttl", `the ttl is above the endpoint's maxTtl of ${maxTtl} ms`);
  if (wasm().is_reserved_name(name)) throw new Rejection("reserved", "this name or its suffix is reserved");
  return body as NamedRequest;
}

/** To ignore a field such as `mode` would grant something other than what was asked for. */
function refuseOtherFields(body: Record<string, unknown>, fields: string[]): void {
  const extra = Object.keys(body).find((key) => !ENVELOPE.includes(key) && !fields.includes(key));
  if (extra !== undefined) throw unsupported("field", extra);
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
