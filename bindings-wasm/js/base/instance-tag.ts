/**
 * Returns `tag` as the `Symbol.toStringTag` of an instance, which keeps Vue from wrapping it in a proxy. A prototype gets
 * none, or Jest's automatic mock would leave out its methods.
 * @internal
 */
export function instanceTag(object: object, tag: string): string | undefined {
  return Object.hasOwn(object, "constructor") ? undefined : tag;
}
