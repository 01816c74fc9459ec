// The WebAssembly module and its instances.
import { type Bindings, createBindings } from "./generated/glue.js";
import { createHost } from "./host.js";

/**
 * How many unfreed machines an instance takes. A driver frees its machine, but users never do, and a Worker's runtime can
 * cancel a driver. So a full instance is replaced, and the garbage collector
 * takes it once its last machine is unreachable.
 */
const MAX_MACHINES = 1_024;

export interface Instance {
  readonly bindings: Bindings;
  /** The number of machines that were created and not freed explicitly. */
  machines: number;
}

let source: (() => WebAssembly.Module) | undefined;
let compiled: WebAssembly.Module | undefined;
let complete = false;
let current: Instance | undefined;

/** Says where the module comes from. The first source counts, unless a later one `isComplete` and it may not be. */
export function provide(load: () => WebAssembly.Module, isComplete: boolean): void {
  if (source && (complete || !isComplete)) return;
  [source, complete, compiled, current] = [load, isComplete, undefined, undefined];
}

/** Returns the instance for new machines and for calls that keep no state. */
export function instance(): Instance {
  if (current && current.machines < MAX_MACHINES) return current;
  if (!source) {
    throw new Error(
      'Tenure has no WebAssembly module yet: call init() first, or import "tenure" instead of "tenure/slim"',
    );
  }
  try {
    return (current = instantiate((compiled ??= source())));
  } catch (error) {
    // Browsers limit the number of instances, so a full one may have to take more.
    if (!current || !(error instanceof RangeError)) throw error;
    current.machines -= MAX_MACHINES;
    return current;
  }
}

/** Compiles an embedded module. */
export function compile(base64: string): WebAssembly.Module {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let index = 0; index < text.length; index++) bytes[index] = text.charCodeAt(index);
  try {
    return new WebAssembly.Module(bytes);
  } catch (cause) {
    if (!/\bCSP\b|Content.Security.Policy|unsafe-eval/i.test(`${cause}`)) throw cause;
    const advice = "add 'wasm-unsafe-eval' to its script-src";
    throw new Error(`the content security policy does not allow Tenure's WebAssembly: ${advice}`, { cause });
  }
}

export function instantiate(module: WebAssembly.Module): Instance {
  const bindings = createBindings(createHost(() => exports.memory));
  const exports = bindings.initSync({ module });
  complete ||= "new_quorum" in exports;
  return { bindings, machines: 0 };
}

/** Returns the module's functions. */
export function wasm(): Bindings {
  return instance().bindings;
}

/** Whether there is a module with stores, quorums and elections. `lease.wasm` has none of them. */
export function isComplete(): boolean {
  instance();
  return complete;
}

/** Call this with an error from `failed`. A trap leaks part of the stack, so later work goes to a new instance. */
export function retireIfTrapped(failed: Instance, error: unknown): void {
  if (failed === current && error instanceof WebAssembly.RuntimeError) current = undefined;
}
