// Connects `lease.fenced` to its implementation, which only the entry points with PostgreSQL contain.

/** A lease that belongs to a `Claimed` name. @internal */
interface Part {
  readonly grantedToken: bigint;
  /** In µs. Read it only while the lease is held. */
  readonly ttl: number;
}

/** One name of a lease, as in `Parts`. @internal */
export interface Claimed {
  readonly name: string;
  readonly exclusive?: Part;
  readonly shared?: Part;
  readonly slot?: number;
  readonly slotToken?: bigint | undefined;
}

/** @internal */
export interface FencedLease {
  check(): void;
}

/** @internal */
export type RunFenced = (lease: FencedLease, names: readonly Claimed[], args: unknown[]) => Promise<any>;

/** @internal */
export let runFenced: RunFenced = async () => {
  throw new TypeError('fenced() needs the code for PostgreSQL: add `import "tenure/postgres"`');
};

/** @internal */
export function provideFenced(run: RunFenced): void {
  runFenced = run;
}
