// Tells which fenced blocks a call is inside. A runtime without `AsyncLocalStorage` reports none.
import type { AsyncLocalStorage } from "node:async_hooks";

import { sharedByCopies } from "../base/copies.js";
import type { Caller } from "./caller.js";
import type { FencedQueue } from "./queue.js";

/** A block that is running. @internal */
export interface OpenBlock {
  readonly caller: Caller;
  /** The names of the fences that its transaction has locked. */
  readonly fences: ReadonlySet<string>;
  readonly pool: object;
  /** PostgreSQL's ID of its transaction. */
  readonly transaction: number;
  /** The queue of the calls inside it, which may be on other databases. */
  readonly inner: FencedQueue;
}

/** From the outermost block to the innermost. The context is created on first use: it slows every promise down. */
const state = /* @__PURE__ */ sharedByCopies<{ context?: AsyncLocalStorage<OpenBlock[]> | undefined }>("blocks", {});

/** A timer or task that a block has started keeps its context after the block's end. */
const running = /* @__PURE__ */ sharedByCopies("runningBlocks", new WeakSet<OpenBlock>());

/** Returns the blocks that the caller is inside, from the outermost to the innermost. @internal */
export function openBlocks(): OpenBlock[] {
  return state.context?.getStore()?.filter((block) => running.has(block)) ?? [];
}

/** @internal */
export async function runInside<T>(block: OpenBlock, work: () => Promise<T>): Promise<T> {
  const context = (state.context ??= createContext());

  running.add(block);
  try {
    return await (context ? context.run([...openBlocks(), block], work) : work());
  } finally {
    running.delete(block);
  }
}

function createContext(): AsyncLocalStorage<OpenBlock[]> | undefined {
  const hooks = globalThis.process?.getBuiltinModule?.("node:async_hooks");
  return hooks && new hooks.AsyncLocalStorage();
}
