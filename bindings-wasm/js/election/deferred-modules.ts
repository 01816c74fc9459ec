// The WebAssembly modules that Node loads at the first election. A bundler leaves them out of a program without
// elections, but Node would load them at every start. node-chunks.mjs writes the calls of `withDeferredModules`.

const loaders: (() => Promise<unknown>)[] = [];
let loading: Promise<void> | undefined;
let hasCompleteModule = false;

/** Adds the loaders of an entry point's modules, and returns its class `Election` unchanged. @internal */
export function withDeferredModules<T>(Election: T, modules: typeof loaders): T {
  loaders.push(...modules);
  return Election;
}

/** Call it once the complete module is provided, which makes the others unnecessary. @internal */
export function skipDeferredModules(): void {
  hasCompleteModule = true;
}

/** Returns `undefined` if there is nothing to wait for, so that the caller can go on in the same tick. @internal */
export function loadDeferredModules(): Promise<void> | undefined {
  if (hasCompleteModule) return undefined;
  if (loaders.length === 0) return loading;

  const imports = loaders.splice(0).map((load) => load());
  const all: Promise<void> = Promise.all([loading, ...imports]).then(() => {
    if (loading === all) loading = undefined;
  });
  loading = all;
  return all;
}
