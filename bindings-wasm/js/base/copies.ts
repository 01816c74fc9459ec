// A process can have several copies of the package: its CommonJS build beside its ES build, or one in each bundle of
// Next.js. Stores, managers and leases pass between them, so copies of one version share the state that those rely on.
import { VERSION } from "../generated/version.js";

/** Returns the value that the first copy of this version has given under `name`. @internal */
export function sharedByCopies<T>(name: string, own: T): T {
  const key = Symbol.for(`tenure@${VERSION}.${name}`);
  const shared = (globalThis as Record<symbol, T | undefined>)[key];
  if (shared) return shared;

  // Unlike an assignment, this does not throw if the global object is frozen.
  Reflect.defineProperty(globalThis, key, { value: own, configurable: true });
  return own;
}
