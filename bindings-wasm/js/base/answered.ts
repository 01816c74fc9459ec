// A test that advances fake timers synchronously lets no promise call back. So the memory store shows its answers on
// their promises, and a driver that was woken by a timer takes them from there.

export type Answered<T> = Promise<T> & { readonly answeredAtOnce?: T };

export function answeredAtOnce<T>(answer: T): Answered<T> {
  return Object.assign(Promise.resolve(answer), { answeredAtOnce: answer });
}

/** Like `asked.then(convert)`, but an answer that is shown stays shown. */
export function afterAnswer<T, const U>(asked: Answered<T>, convert: (answer: T) => U): Answered<U> {
  return "answeredAtOnce" in asked ? answeredAtOnce(convert(asked.answeredAtOnce as T)) : asked.then(convert);
}
