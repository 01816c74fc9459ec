/** Lists a module's exports, and the methods and accessors of its classes, inherited ones included. */
export function apiNames(module) {
  return Object.entries(module).flatMap(([name, value]) => [
    name,
    ...members(value.prototype).map((member) => `${name}.${member}`),
  ]);
}

function members(prototype) {
  if (!prototype || prototype === Object.prototype || prototype === Error.prototype) return [];
  const own = Object.getOwnPropertyNames(prototype).filter((name) => name !== "constructor");
  return [...own, ...members(Object.getPrototypeOf(prototype))];
}
