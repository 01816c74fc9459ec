/** The options in which a client library keeps its server. */
export interface Server {
  host?: unknown;
  port?: unknown;
  path?: unknown;
}

/** Returns the server's address as the `tenure` command writes it, if the options have one. */
export function addressOf({ host, port, path }: Server = {}): string | undefined {
  if (typeof path === "string") return path;
  if (typeof host !== "string" || !host || !port) return undefined;
  return `${/^[^[]*:/.test(host) ? `[${host}]` : host}:${port}`;
}
