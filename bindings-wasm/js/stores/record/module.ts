// The module with the record dialect, which only D1 and R2 load.
import { type Instance, instantiate } from "../../module.js";

let source: () => WebAssembly.Module;
let current: Instance | undefined;

export function provideRecords(load: () => WebAssembly.Module): void {
  source = load;
}

/** Calls into the module. It keeps no state, so an instance that has thrown is replaced. */
export function withRecords<T>(call: (bindings: Instance["bindings"]) => T): T {
  try {
    return call((current ??= instantiate(source())).bindings);
  } catch (error) {
    current = undefined;
    throw error;
  }
}
