// Node's modules, without imports that a bundler for browsers would fail on.

interface Modules {
  "node:buffer": typeof import("node:buffer");
  "node:crypto": typeof import("node:crypto");
  "node:dns": typeof import("node:dns");
  "node:fs": typeof import("node:fs");
  "node:net": typeof import("node:net");
  "node:os": typeof import("node:os");
  "node:path": typeof import("node:path");
  "node:tls": typeof import("node:tls");
}

export function builtin<Name extends keyof Modules>(name: Name): Modules[Name] {
  const found = globalThis.process?.getBuiltinModule?.(name);
  if (!found) {
    throw new TypeError(
      "this address needs TCP or files: use Node, Bun, Deno, or Workers with nodejs_compat, " +
        "or a store that is reached over https://",
    );
  }
  return found as Modules[Name];
}

/** Other runtimes offer Node's modules too, but behave differently. */
export function isNode(): boolean {
  return "process" in globalThis && !("Bun" in globalThis || "Deno" in globalThis || "WebSocketPair" in globalThis);
}
