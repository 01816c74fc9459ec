// Connects the methods `fenced` to their implementation, which only the entry points with PostgreSQL contain.
import { sharedByCopies } from "../base/copies.js";
import type { LeaseLostError } from "../base/errors.js";

/** @internal */
export interface FencedMethods {
  ofLease(lease: object, args: unknown[]): Promise<unknown>;
  ofManager(locks: object, args: unknown[]): Promise<unknown>;
}

/** What a lease knows of its fenced transactions. It has none until its first call of `fenced`. @internal */
export interface LeaseTransactions {
  /** Makes an error of the lease show the figures. */
  describe(error: LeaseLostError): void;
  /** Logs a loss if every call has committed, and the lease has no period and no time limit. Returns whether it did. */
  excuse(error: unknown): boolean;
  /**
   * Refuses further blocks, and waits for the open transactions. The figures are final afterwards. If the time limit
   * comes first, it rejects with the lease's error, to which it adds the work's own `failure`.
   */
  close(failure?: unknown): Promise<void>;
}

const provided = sharedByCopies<{ methods?: FencedMethods }>("fenced", {});

/** @internal */
export function fencedMethods(): FencedMethods {
  return provided.methods ?? { ofLease: refuse, ofManager: refuse };
}

/** The first copy of the package that calls this serves all, so that they have one class `Holder`. @internal */
export function provideFenced(methods: FencedMethods): void {
  provided.methods ??= methods;
}

async function refuse(): Promise<never> {
  throw new TypeError('fenced() needs the code for PostgreSQL: add `import "tenure/postgres"`');
}
