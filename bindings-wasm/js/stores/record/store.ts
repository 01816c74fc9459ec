// A store on any service that can replace a record on condition of its version.
import { StoreError } from "../../base/errors.js";
import type { Dialects, RecordMessage, StoredRecord } from "../../generated/types.js";
import { type Closable, closable } from "../../base/lifetime.js";
import type { Store } from "../../base/store.js";
import { run, toSight } from "../converse.js";
import { serverText, timedOut } from "../failures.js";
import { unlessAborted } from "../self-check.js";

/** How far the clocks that stamp and judge a record may differ, in ms. */
const CLOCK_SLACK = 60_000;

/** How many records are remembered. Forgetting one only makes a waiter start its wait again. */
const CAPACITY = 1_000;

/** @internal */
export interface Records {
  readonly service: string;
  /** `elapsed` is the time since the write by the time of day, in ms. */
  read(message: RecordMessage): Promise<{ version: string; document: string; elapsed: number } | undefined>;
  /** Returns the new version, or `undefined` if the condition was false. */
  write(message: RecordMessage): Promise<string | undefined>;
}

interface Known {
  version: string;
  document: string;
  /** It was written no later than this, by `performance.now()`. */
  written: number;
}

type Operation = "record_lock" | "record_taken" | "record_fence" | "record_proclaim" | "record_look";

/** @internal */
export function recordStore(records: Records): Store & Closable {
  /** The last state of each lock's record. A waiter takes over once one version has lasted for its whole TTL. */
  const locks = new Map<string, Known>();

  function remember(lock: string, known: Known): Known {
    const earlier = locks.get(lock);
    if (earlier?.version === known.version && earlier.document === known.document) {
      known.written = Math.min(known.written, earlier.written);
    }
    locks.delete(lock);
    locks.set(lock, known);
    if (locks.size > CAPACITY) locks.delete(locks.keys().next().value!);
    return known;
  }

  async function execute(message: RecordMessage): Promise<Known | undefined> {
    const { document } = message;
    if (document !== undefined) {
      const version = await records.write(message);
      return version === undefined ? undefined : { version, document, written: performance.now() };
    }
    const found = await records.read(message);
    return found && { ...found, written: performance.now() - Math.max(found.elapsed - CLOCK_SLACK, 0) };
  }

  function perform<Name extends Operation>(
    operation: Name,
    question: Dialects[Name]["question"],
    lock: string,
    signal: AbortSignal,
  ): Promise<Dialects[Name]["result"]> {
    const send = async (message: RecordMessage) => {
      if (signal.aborted) throw timedOut(records.service, false);
      const executed = execute(message).catch((error: unknown) => Promise.reject(bindingError(records.service, error)));
      const known = await unlessAborted(signal, () => timedOut(records.service, true), executed);
      // Only the key of a lock's own record differs from its ID.
      return known && toStored(message.key === message.id ? known : remember(lock, known));
    };
    return run(operation, question, send);
  }

  return closable<Store>({
    madeBy: records.service.toLowerCase(),
    ask({ lock, request, signal }) {
      const known = locks.get(lock);
      return perform("record_lock", { lock, request, known: known && toStored(known) }, lock, signal);
    },
    isTaken: (lock, { signal }) => perform("record_taken", lock, lock, signal),
    raiseFence: (resource, token, signal) => perform("record_fence", { resource, token }, resource, signal),
    leaders: {
      proclaim: (lock, leader, value, signal) => perform("record_proclaim", { lock, leader, value }, lock, signal),
      look: async (lock, signal) => toSight(await perform("record_look", lock, lock, signal)),
    },
  });
}

function toStored({ version, document, written }: Known): StoredRecord {
  const age = Math.max(Math.floor((performance.now() - written) * 1_000), 0);
  return { version, document: new TextEncoder().encode(document), age };
}

/** A binding does not say whether a request that failed was executed. */
function bindingError(service: string, cause: unknown): StoreError {
  const { message = "" } = Object(cause) as { message?: string };
  const text = `${service} failed: ${serverText(message, [])}`;
  if (/too many (subrequests|API requests)/i.test(message)) {
    return new StoreError({ kind: "refused", permanent: true }, text, { cause, kind: "overloaded" });
  }
  const kind = /overloaded|request rate/i.test(message) ? "overloaded" : "unreachable";
  return new StoreError({ kind: "unknown" }, text, { cause, kind });
}
