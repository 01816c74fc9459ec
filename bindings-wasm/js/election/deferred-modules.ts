// The WebAssembly modules that Node loads at the first election. A bundler leaves them out of a program without
// elections, but Node would load them at every start. node-chunks.mjs writes the calls of `withDeferredModules`.
import { sharedByCopies } from "../base/copies.js";

type Loader = () => Promise<unknown>;

interface State {
  readonly loaders: Loader[];
  loading?: Promise<void> | undefined;
  hasCompleteModule?: boolean;
}

const state = /* @__PURE__ */ sharedByCopies<State>("deferredModules", { loaders: [] });

/** Adds the loaders of an entry point's modules, and returns its class `Election` unchanged. @internal */
export function withDeferredModules<T>(Election: T, modules: Loader[]): T {
  state.loaders.push(...modules);
  return Election;
}

/** Call it once the complete module is provided, which makes the others unnecessary. @internal */
export function skipDeferredModules(): void {
  state.hasCompleteModule = true;
}

/** Returns `undefined` if there is nothing to wait for, so that the caller can go on in the same tick. @internal */
export function loadDeferredModules(): Promise<void> | undefined {
  if (state.hasCompleteModule) return undefined;
  if (state.loaders.length === 0) return state.loading;

  const imports = state.loaders.splice(0).map((load) => load());
  const all: Promise<void> = Promise.all([state.loading, ...imports]).then(() => {
    if (state.loading === all) state.loading = undefined;
  });
  state.loading = all;
  return all;
}
