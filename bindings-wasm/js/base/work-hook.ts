// Lets `tenure/testing` wait for a callback that goes on after its request has rejected.

/** Gets the promise of each callback that runs under a lease. @internal */
export let onWork: ((work: Promise<unknown>) => void) | undefined;

/** @internal */
export function watchWork(listener: typeof onWork): void {
  onWork = listener;
}
