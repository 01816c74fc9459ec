// Node's modules, without imports that a bundler for browsers would fail on.

interface Modules {
  "node:buffer": typeof import("node:buffer");
  "node:fs": typeof import("node:fs");
  "node:net": typeof import("node:net");
  "node:tls": typeof import("node:tls");
}

export function builtin<Name extends keyof Modules>(name: Name): Modules[Name] {
  const found = globalThis.process?.getBuiltinModule?.(name);
  if (!found) {
    throw new TypeError(
      "this address needs TCP or files: use Node 20.16 or later, Bun, Deno, or Workers with nodejs_compat, " +
        "or a store that is reached over https://",
    );
  }
  return found as Modules[Name];
}

/** Reads the file that a URL option names. An error omits the path, which may be a misplaced secret. */
export function readOptionFile(option: string, path: string): string {
  const fs = builtin("node:fs");
  try {
    return fs.readFileSync(path, "utf8");
  } catch (error) {
    throw new TypeError(`cannot read the file of the URL option \`${option}\`: ${(error as { code?: string }).code}`);
  }
}
