// Decides when a draft is saved during one turn: one save at a time, after a pause, and again after a failure.
import { Timer } from "./timer.js";

/** The time without a change after which a draft is saved, in ms. */
const PAUSE = 1_000;

/** How long changes can postpone a save, in ms. */
const MAX_POSTPONEMENT = 10_000;

/** The wait after a failure starts at twice `PAUSE`, and doubles up to this many ms. */
const MAX_RETRY_DELAY = 30_000;

interface Draft {
  needsSave(): boolean;
  /** Saves the newest value, and resolves to whether that has succeeded. */
  save(): Promise<boolean>;
}

export class Autosave {
  readonly #draft: Draft;
  readonly #timer = new Timer();
  /** Runs from the first change that is not sent yet. */
  #limit: Timer | undefined;
  #isSaving = false;
  /** Whether another save starts as soon as the one in flight has ended. */
  #isDue = false;
  #isStopped = false;
  #failures = 0;

  constructor(draft: Draft) {
    this.#draft = draft;
  }

  get isSaving(): boolean {
    return this.#isSaving;
  }

  afterPause(): void {
    this.#timer.set(PAUSE, () => this.now());
    if (this.#limit) return;

    this.#limit = new Timer();
    this.#limit.set(MAX_POSTPONEMENT, () => this.now());
  }

  now(): void {
    this.#clearTimers();
    this.#isDue = this.#isSaving;
    if (!this.#isSaving && !this.#isStopped && this.#draft.needsSave()) void this.#save();
  }

  stop(): void {
    this.#isStopped = true;
    this.#clearTimers();
  }

  #clearTimers(): void {
    this.#timer.clear();
    this.#limit?.clear();
    this.#limit = undefined;
  }

  async #save(): Promise<void> {
    this.#isSaving = true;
    const hasSucceeded = await this.#draft.save();
    this.#isSaving = false;
    this.#failures = hasSucceeded ? 0 : this.#failures + 1;

    if (this.#isDue) {
      this.now();
    } else if (!hasSucceeded && !this.#isStopped) {
      this.#timer.set(Math.min(PAUSE * 2 ** this.#failures, MAX_RETRY_DELAY), () => this.now());
    }
  }
}
