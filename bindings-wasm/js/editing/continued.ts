// Tells a user's tabs which entries of `mirror.ts` another tab has continued. That an entry is gone does not show it,
// because storage may have been cleared, and its tab then has the only copy of the text.

const SUFFIX = ":continued";

const continued = new Set<string>();

export function isContinued(id: string | undefined): boolean {
  return id !== undefined && continued.has(id);
}

/** Starts to listen for the reports of other tabs. Further calls have no effect. */
export function watchContinued(): void {
  globalThis.addEventListener?.("storage", onStorage);
}

/** The item exists only to cause a `storage` event, which reaches every page but this one. */
export function reportContinued(key: string, id: string): void {
  continued.add(id);
  localStorage.setItem(key + SUFFIX, id);
  localStorage.removeItem(key + SUFFIX);
}

function onStorage({ key, newValue }: StorageEvent): void {
  if (key?.endsWith(SUFFIX) && newValue) continued.add(newValue);
}
