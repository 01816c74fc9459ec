// Reports when the user leaves the page, and when it returns from the back-forward cache.

export interface PageWatcher {
  pageLeft(): void;
  pageReturned?(): void;
}

const watchers = new Set<PageWatcher>();
let isLeft = false;

/** True from `pagehide` until `pageshow`, also in a listener of the application that runs before ours. */
export function isPageLeft(): boolean {
  return isLeft || (globalThis.document !== undefined && globalThis.event?.type === "pagehide");
}

/** Watchers are called in the order in which they were added. Outside a page, this does nothing. */
export function watchPage(watcher: PageWatcher): void {
  if (!globalThis.document) return;
  // A test environment may have created the page after this module was loaded.
  if (watchers.size === 0) listen();
  watchers.add(watcher);
}

export function unwatchPage(watcher: PageWatcher): void {
  watchers.delete(watcher);
}

function listen(): void {
  globalThis.addEventListener?.("pagehide", onHide, { capture: true });
  globalThis.addEventListener?.("pageshow", onShow, { capture: true });
}
if (globalThis.document) listen();

function onHide(): void {
  isLeft = true;
  for (const watcher of watchers) watcher.pageLeft();
}

function onShow(): void {
  isLeft = false;
  for (const watcher of watchers) watcher.pageReturned?.();
}
