// Keeps a tab's unsaved draft in `localStorage`: see "Drafts in storage" in docs/reference/lock-endpoint.md.
//
// A user's tabs share the key, so it holds a list. Each write replaces only the entry that this tab has last written
// or restored, and draws a new ID. So a tab never overwrites text that it has not shown.
import { entropy, toHex } from "../runtime/entropy.js";
import { warner } from "../stores/self-check.js";
import type { Unsaved } from "./content.js";
import { isContinued, reportContinued, watchContinued } from "./continued.js";

const FORMAT = 1;

type Entry<Value> = Unsaved<Value> & { id: string };

export class Mirror<Value> {
  readonly #key: string;
  /** The entry that the next write replaces. */
  #id: string | undefined;
  /** `restored`: this tab has added nothing to that entry. `behind`: the last write has failed. */
  #state: "restored" | "written" | "behind" = "written";

  constructor(key: string) {
    this.#key = key;
  }

  /** Whether the draft is only a copy of an entry, which may belong to a tab that is still open. */
  get isRestored(): boolean {
    return this.#state === "restored";
  }

  /** Whether the draft outlasts this tab: storage has it now, or another tab has continued it. */
  get isCurrent(): boolean {
    return this.#isContinued || (this.#state !== "behind" && this.#hasEntry() === true);
  }

  /** Whether another tab has continued the draft, or the draft is a copy of an entry that is gone. */
  get isSuperseded(): boolean {
    return this.#isContinued || (this.isRestored && this.#hasEntry() === false);
  }

  get #isContinued(): boolean {
    return this.#state !== "behind" && isContinued(this.#id);
  }

  /** Returns the draft that was written last, if any, and continues it. */
  restore(): Unsaved<Value> | undefined {
    // After a failed removal, this tab's own entry is out of date.
    const entry = this.#tryToRead()?.findLast(({ id }) => id !== this.#id);
    if (entry) {
      this.#id = entry.id;
      this.#state = "restored";
    }
    return entry;
  }

  /** Stores or removes the draft after a step of its user's. If it was restored, the tab that wrote it gives it up. */
  claim(draft: Unsaved<Value> | undefined): void {
    this.#replace(draft, this.isRestored);
  }

  /** Stores or removes the draft, but does not bring back one that another tab has continued. */
  write(draft: Unsaved<Value> | undefined): void {
    if (!draft || !this.#isContinued) this.#replace(draft, false);
  }

  #replace(draft: Unsaved<Value> | undefined, mustReport: boolean): void {
    if (!draft && this.#id === undefined) return;
    const entry = draft && { id: toHex(entropy()), ...draft };
    watchContinued();

    try {
      const before = this.#read();
      const replaced = before.find(({ id }) => id === this.#id);
      const drafts = before.filter((other) => other !== replaced);
      if (entry) drafts.push(entry);

      if (drafts.length === 0) localStorage.removeItem(this.#key);
      else localStorage.setItem(this.#key, JSON.stringify({ tenure: FORMAT, drafts }));
      this.#id = entry?.id;
      this.#state = "written";
      if (replaced && mustReport) reportContinued(this.#key, replaced.id);
    } catch (error) {
      this.#state = "behind";
      warn(`localStorage cannot keep the draft (${(error as Error).name}), so a reload loses what is not saved`);
    }
  }

  /** Returns `undefined` if storage cannot be read. */
  #hasEntry(): boolean | undefined {
    return this.#tryToRead()?.some(({ id }) => id === this.#id);
  }

  #tryToRead(): Entry<Value>[] | undefined {
    try {
      return this.#read();
    } catch {
      // The next write reports it.
      return undefined;
    }
  }

  #read(): Entry<Value>[] {
    const text = localStorage.getItem(this.#key);
    if (text === null) return [];
    const drafts = parse<Value>(text);
    if (drafts) return drafts;

    // It may have somebody's text, so it is not deleted.
    localStorage.setItem(`${this.#key}:unreadable`, text);
    localStorage.removeItem(this.#key);
    warn('the data under storageKey is not a draft of this version, and was moved to that key plus ":unreadable"');
    return [];
  }
}

function parse<Value>(text: string): Entry<Value>[] | undefined {
  try {
    const { tenure, drafts } = JSON.parse(text);
    return tenure === FORMAT && drafts.every(isEntry) ? drafts : undefined;
  } catch {
    return undefined;
  }
}

function isEntry({ id, value, seen }: Entry<unknown>): boolean {
  return typeof id === "string" && value !== undefined && seen.every((print) => typeof print === "string");
}

function warn(message: string): void {
  warner({})(message);
}
