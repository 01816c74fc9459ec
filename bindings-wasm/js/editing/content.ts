// The value of a draft, and how it relates to the stored document. It sends nothing, and has no timers.
import { fingerprint } from "./fingerprint.js";

/** A value with its fingerprint. */
export interface Version<Value> {
  readonly value: Value;
  readonly print: string;
}

/** An unsaved value, and the fingerprints of the versions that it may replace. */
export interface Unsaved<Value> {
  value: Value;
  seen: string[];
}

/** A version that the server may have. Two saves of equal values are told apart by the identity of this object. */
export interface Candidate {
  readonly print: string;
}

export function toVersion<Value>(value: Value): Version<Value> {
  return { value, print: fingerprint(value) };
}

export class Content<Value> {
  #own: Version<Value> | undefined;
  /** The version that the user started from, and then those that were sent since, whose outcome is unknown. */
  #seen: Candidate[] = [];
  #conflict: Version<Value> | undefined;
  /** What the state shows of `#conflict`. */
  #shown: { readonly value: Value } | undefined;
  /** The fingerprints of all stored versions that the present conflict has shown. */
  readonly #theirs = new Set<string>();
  /** Whether the user has chosen to replace `#conflict`, which takes a turn. */
  #isChosen = false;

  get value(): Value | undefined {
    return this.#own?.value;
  }

  get conflict(): { readonly value: Value } | undefined {
    return this.#shown;
  }

  /** An undo to the first value still counts while a save of another may arrive, or while it conflicts. */
  get isModified(): boolean {
    if (!this.#own) return false;
    if (this.#conflict) return true;
    return this.#seen.length !== 1 || this.#seen[0]!.print !== this.#own.print;
  }

  get needsSave(): boolean {
    return this.isModified && !this.#conflict;
  }

  get unsaved(): Unsaved<Value> | undefined {
    if (!this.isModified) return undefined;
    return { value: this.#own!.value, seen: this.#seen.map(({ print }) => print) };
  }

  change(value: Value): void {
    this.#own = toVersion(value);
  }

  /**
   * Discards the draft, or notes the choice for `applyChoice`. The stored document may have changed again since the user
   * was shown it as `seen`.
   */
  resolve(value: Value, seen: { readonly value: Value } | undefined): void {
    const isOutdated = seen !== undefined && fingerprint(seen.value) !== this.#conflict?.print;
    this.change(value);
    if (!this.#conflict) return;

    if (this.#theirs.has(this.#own!.print)) {
      this.#own = this.#conflict;
      this.#startFrom(this.#conflict);
    } else {
      this.#isChosen = !isOutdated;
    }
  }

  /** Ends the conflict if the user has chosen to replace that version. Only a turn may call this. */
  applyChoice(): void {
    if (this.#isChosen) this.#startFrom(this.#conflict!);
  }

  forgetChoice(): void {
    this.#isChosen = false;
  }

  /** Replaces everything with a draft from storage, or with nothing. */
  restore(draft: Unsaved<Value> | undefined): void {
    this.#own = draft && toVersion(draft.value);
    this.#seen = draft?.seen.map((print) => ({ print })) ?? [];
    this.#setConflict(undefined);
  }

  /** Notes that the value is about to be sent, and returns the argument for `confirm`. */
  send(): Candidate {
    const { print } = this.#own!;
    if (this.#seen.at(-1)?.print !== print) this.#seen.push({ print });
    return this.#seen.at(-1)!;
  }

  /** The server has stored a save, so it rejects the earlier ones. */
  confirm(sent: Candidate): void {
    const at = this.#seen.indexOf(sent);
    if (at > 0) this.#seen = this.#seen.slice(at);
  }

  /** Compares with the stored document. If the fence was raised before that was read, no earlier save can arrive. */
  receive(stored: Version<Value>, isFenced: boolean): void {
    if (!this.isModified && this.#own?.print !== stored.print) this.#own = stored;

    const at = this.#seen.findIndex(({ print }) => print === stored.print);
    if (at >= 0 && !isFenced) {
      this.#seen = this.#seen.slice(at);
      this.#setConflict(undefined);
    } else if (at >= 0 || this.#own!.print === stored.print) {
      this.#startFrom(stored);
    } else if (this.#conflict?.print !== stored.print) {
      this.#setConflict(stored);
    }
  }

  #startFrom({ print }: Version<Value>): void {
    this.#seen = [{ print }];
    this.#setConflict(undefined);
  }

  #setConflict(stored: Version<Value> | undefined): void {
    this.#conflict = stored;
    this.#isChosen = false;
    this.#shown = stored && { value: stored.value };
    if (stored) this.#theirs.add(stored.print);
    else this.#theirs.clear();
  }
}
