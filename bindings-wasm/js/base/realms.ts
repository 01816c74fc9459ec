/**
 * Like `instanceof` for a built-in class, but also accepts that class of another realm. Values cross realms in iframes,
 * in Jest, and in the sandbox of Vercel's edge runtime.
 */
export function isInstance<T>(value: unknown, Class: Function & { prototype: T }): value is T {
  if (value instanceof Class) return true;
  while (typeof value === "object" && value) {
    value = Object.getPrototypeOf(value);
    if (value?.constructor?.name === Class.name) return true;
  }
  return false;
}
