/** Returns a function that sets the wall clock forward until the test `t` ends. Leases count that time as elapsed. */
export function skipper(t) {
  const { now } = Date;
  let skipped = 0;
  Date.now = () => now() + skipped;
  t.after(() => (Date.now = now));
  return (ms) => void (skipped += ms);
}
