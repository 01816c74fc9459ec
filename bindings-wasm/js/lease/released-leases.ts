// The leases that a page has released although their work may not have ended. The back-forward cache would resume that
// work beside the next holder, so it is told to stop when the page is left.
import { isPageLeft, watchPage } from "../runtime/page.js";

/** Nothing reports the end of the work under a lease from `acquire`, so only this many of the latest are kept. */
const CAPACITY = 256;

interface Released {
  stopWork(cause: unknown): void;
}

const released = new Set<Released>();
const watcher = { pageLeft };

/** Stops the work under `lease` when the page is left, or now if it has been. */
export function stopWithPage(lease: Released): void {
  if (!globalThis.document) return;
  if (released.add(lease).size > CAPACITY) released.delete(released.values().next().value!);
  if (isPageLeft()) pageLeft();
  else watchPage(watcher);
}

export function forgetReleased(lease: Released): void {
  released.delete(lease);
}

function pageLeft(): void {
  for (const lease of released) {
    released.delete(lease);
    lease.stopWork(new DOMException("the page was left", "AbortError"));
  }
}
