// Reports when the user leaves the page, and when it returns from the back-forward cache.
//
// At `pagehide`, a wait or campaign is withdrawn with whatever it holds, and a later one does not start. Its promise
// stays pending. At `pageshow` it starts again, in its manager's order but without its place in the store's queue. A
// held lease continues unless it has expired.
//
// A lock can still stay taken for one TTL: if a withdrawal overtakes its acquire, if the browser ends the page without
// `pagehide`, if a job was still reading its period's record, or if the request was made in a worker.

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
