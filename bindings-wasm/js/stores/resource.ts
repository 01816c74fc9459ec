/** Checks the name of a fenced resource. With a lone surrogate, two names would have the same bytes. */
export function checkResource(name: string): string {
  if (typeof name !== "string" || /\p{Cs}/u.test(name)) {
    throw new TypeError("the name of a fenced resource must be a well-formed string");
  }
  return name;
}
