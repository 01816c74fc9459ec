// The WebAssembly modules and their instances. Each entry point provides the modules that it needs.
import { sharedByCopies } from "../base/copies.js";
import { StoreError } from "../base/errors.js";
import type { Bindings } from "../generated/glue.js";
import { createHost } from "./host.js";
import { isInstance } from "../base/realms.js";

/**
 * How many unfreed machines an instance takes. A driver frees its machine, but users never do, and a Worker's runtime can
 * cancel a driver. So a full instance is replaced, and the garbage collector
 * takes it once its last machine is unreachable.
 */
const MAX_MACHINES = 1_024;

export interface Instance {
  readonly bindings: Bindings;
  readonly exports: object;
  /** The number of machines that were created and not freed explicitly. */
  machines: number;
}

interface Source {
  readonly name: string | undefined;
  readonly createBindings: (host: object) => Bindings;
  readonly load: () => WebAssembly.Module;
  compiled?: WebAssembly.Module;
  current?: Instance | undefined;
}

const sources = sharedByCopies<Source[]>("sources", []);

/** The first source that has each function. */
const owners = sharedByCopies("owners", new Map<keyof Bindings, Source>());

/** Adds a module, which is loaded on first use. The module `tenure` makes those of single stores unnecessary. */
export function provide(createBindings: Source["createBindings"], load: Source["load"], name?: string): void {
  if (name && sources.some((source) => source.name === name)) return;

  sources.splice(name === "tenure" ? 0 : sources.length, 0, { name, createBindings, load });
  owners.clear();
}

/** Returns an instance that has the function `name`, for new machines and for calls that keep no state. */
export function instance(name: keyof Bindings = "new_lease"): Instance {
  return instanceOf(owners.get(name) ?? findOwner(name));
}

/** Compiles an embedded module: see `encode` in build.mjs. */
export function compile(text: string): WebAssembly.Module {
  const bytes = new Uint8Array(text.length);
  let length = 0;
  for (let index = 0; index < text.length; index++) {
    const code = text.charCodeAt(index);
    bytes[length++] = code >= 40 ? code - 40 : (code - 35) * 86 + text.charCodeAt(++index) - 40;
  }
  return new WebAssembly.Module(bytes.subarray(0, length));
}

/** Adds the remedy to the refusal of a content security policy. WebKit refuses to instantiate, and others to compile. */
function withPolicyAdvice(cause: unknown): unknown {
  if (!/\bCSP\b|Content.Security.Policy|unsafe-eval/i.test(`${cause}`)) return cause;
  const advice = "add 'wasm-unsafe-eval' to its script-src";
  return new Error(`the content security policy does not allow Tenure's WebAssembly: ${advice}`, { cause });
}

const functions = new Proxy({} as Bindings, { get: (_, name: keyof Bindings) => instance(name).bindings[name] });

/** Returns the functions of all modules. */
export function wasm(): Bindings {
  return functions;
}

/** Call this with an error from `failed`. A trap leaks part of the stack, so later work goes to a new instance. */
export function retireIfTrapped(failed: Instance, error: unknown): void {
  const source = sources.find(({ current }) => current === failed);
  if (source && isInstance(error, WebAssembly.RuntimeError)) source.current = undefined;
}

function findOwner(name: keyof Bindings): Source {
  if (sources.length === 0) {
    throw new Error(
      'Tenure has no WebAssembly module yet: call init() first, or import "tenure" instead of "tenure/slim"',
    );
  }
  const owner = sources.find((source) => name in instanceOf(source).exports);
  if (!owner) {
    const message = "a module is missing: pass tenure.wasm to init(), or import tenure/election";
    throw new StoreError({ kind: "refused", permanent: true }, message);
  }
  owners.set(name, owner);
  return owner;
}

function instanceOf(source: Source): Instance {
  const { current } = source;
  if (current && current.machines < MAX_MACHINES) return current;
  try {
    const bindings = source.createBindings(createHost(() => exports.memory));
    const exports = bindings.initSync({ module: (source.compiled ??= source.load()) });
    return (source.current = { bindings, exports, machines: 0 });
  } catch (error) {
    // Browsers limit the number of instances, so a full one may have to take more.
    if (!current || !isInstance(error, RangeError)) throw withPolicyAdvice(error);
    current.machines -= MAX_MACHINES;
    return current;
  }
}
