// Lets `tenure/testing` wait for a callback that goes on after its request has rejected.
import { sharedByCopies } from "./copies.js";

/** `onWork` gets the promise of each callback that runs under a lease. @internal */
export const workHook = sharedByCopies<{ onWork?: (work: Promise<unknown>) => void }>("workHook", {});
