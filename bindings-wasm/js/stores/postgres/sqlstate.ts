// Finds the server's SQLSTATE in the error of any client.

/** Where the ORMs keep the driver's error. */
const WRAPPERS = ["cause", "meta", "driverAdapterError", "driverError", "parent"];

/** How many wrappers there can be around a driver's error. */
const MAX_WRAPPERS = 4;

/** A trigger can raise any code of this form. */
const ANY_STATE = /^[\dA-Z]{5}$/;

/** For an error that may be the client's or the socket's own, whose codes include `P2028` and `EPIPE`. */
const KNOWN_CLASSES = /^(\d[\dA-Z]|P0|XX|TN)[\dP][\dA-Z]{2}$/;

/** Returns the SQLSTATE in a client's error, or an empty string if the server sent none. @internal */
export function sqlStateOf(error: unknown, depth = 0): string {
  if (Object(error) !== error || depth > MAX_WRAPPERS) return "";
  const fields = error as Record<string, unknown>;

  // Prisma's own codes look like SQLSTATEs, so the innermost error counts.
  for (const wrapper of WRAPPERS) {
    const state = sqlStateOf(fields[wrapper], depth + 1);
    if (state) return state;
  }

  // Prisma's code for a serialization failure or a deadlock.
  if (fields.code === "P2034") return "40001";
  const code = `${fields.originalCode ?? fields.code}`;
  const isFromServer = fields.severity !== undefined || fields.originalCode !== undefined;
  return (isFromServer ? ANY_STATE : KNOWN_CLASSES).test(code) ? code : "";
}
