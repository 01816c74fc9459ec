// Decides whose turn it is at one lock object (L22). It grants nothing, so safety does not depend on it, and it is kept
// only in memory.
//
// A turn wakes the first waiter, which then sends a new claim. Its open claim is not granted, because the runtime may
// have cancelled its sender without notice, and the lock would stay taken for a whole TTL.
//
// Racers are the clients that wait without an entry: readers, candidates, a lock endpoint and earlier versions. They
// share anonymous turns between the entries.
import { Overload } from "./overload.js";

/** How long an entry stays without an open claim, and how long the racers count as waiting after a refusal. In ms. */
export const RESERVATION = 2_000;

/** The longest time for which a claim stays open, in ms. */
const MAX_OPEN = 3_500;

/** How long readers can join the first one that has taken the racers' turn, unless a new writer arrives. In ms. */
const READERS_WINDOW = 250;

const MAX_ENTRIES = 1_000;

/** A `newcomer` gets an entry if it is refused, and a `try` leaves. The others are racers. */
export type Contender = "newcomer" | "try" | "writer" | "reader";

interface Entry {
  readonly nonce: string;
  /** In ms since 1970. */
  lapsesAt: number;
  /** Set while a claim is open. */
  answerClaim?: (() => void) | undefined;
}

const RACERS = "racers";
type Turn = Entry | typeof RACERS;

export class WaiterQueue {
  readonly #wakeRacers: () => void;
  /** Oldest first. The racers never have two turns in a row. */
  #turns: Turn[] = [];
  /** Whom `advance` has woken last. It is not set while the lock is held. */
  #woken: Turn | undefined;
  #racersLapseAt = 0;
  #readersWindowEnd = 0;
  readonly #overload = new Overload();
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(wakeRacers: () => void) {
    this.#wakeRacers = wakeRacers;
  }

  get isFull(): boolean {
    return this.#entries.length >= MAX_ENTRIES;
  }

  has(nonce: string): boolean {
    return this.#find(nonce) !== undefined;
  }

  /** Returns whether a client without an entry may take the lock, if that is available. */
  admits(contender: Contender): boolean {
    if (this.#entries.length === 0) return true;

    const isRacersTurn = this.#next === RACERS;
    switch (contender) {
      case "try":
        return false;
      case "writer":
        return isRacersTurn;
      case "reader":
        return isRacersTurn || Date.now() < this.#readersWindowEnd;
      case "newcomer":
        return !isRacersTurn && this.#overload.isActive;
    }
  }

  /** Records that a client without an entry got the lock. */
  granted(contender: Contender): void {
    const isRacer = contender === "writer" || contender === "reader";
    if (!isRacer || this.#turns[0] !== RACERS) return;

    this.#turns.shift();
    // Any other racer is refused again soon.
    this.#racersLapseAt = 0;
    if (contender === "reader") this.#readersWindowEnd = Date.now() + READERS_WINDOW;
  }

  /** Records that a client without an entry was refused. A racer gets a turn behind the present entries. */
  refused(contender: Contender): void {
    if (contender === "try" || this.#entries.length === 0) return;

    // Pages and earlier versions do not mark a try, so only a second refusal shows that somebody waits.
    const now = Date.now();
    const isWaiting = now < this.#racersLapseAt;
    this.#racersLapseAt = now + RESERVATION;
    if (!isWaiting) return;

    // One turn serves all readers.
    const hasTurn = contender === "reader" ? this.#turns.includes(RACERS) : this.#turns.at(-1) === RACERS;
    if (!hasTurn) this.#turns.push(RACERS);
  }

  /** Adds an entry, unless the request is a repeat. */
  enqueue(nonce: string): void {
    const lapsesAt = Date.now() + RESERVATION;
    const entry = this.#find(nonce);
    if (entry) {
      entry.lapsesAt = Math.max(entry.lapsesAt, lapsesAt);
    } else {
      this.#turns.push({ nonce, lapsesAt });
      this.#readersWindowEnd = 0;
      this.#overload.waiterArrived();
    }
  }

  /** Call it for a claim on the free lock. If the entry has the turn, removes it and returns `true`. */
  takeTurn(nonce: string): boolean {
    const next = this.#next;
    if (next === RACERS || next.nonce !== nonce) return false;

    this.#remove((entry) => entry === next);
    return true;
  }

  /** Keeps a claim open for up to `duration` ms. Resolves earlier when the entry's turn comes, or it is removed. */
  waitForTurn(nonce: string, duration: number): Promise<void> {
    const entry = this.#find(nonce);
    if (!entry || entry === this.#woken) return Promise.resolve();

    entry.answerClaim?.();
    const open = Math.min(duration, MAX_OPEN);
    entry.lapsesAt = Date.now() + open + RESERVATION;

    return new Promise((resolve) => {
      const timer = setTimeout(() => entry.answerClaim?.(), open);
      entry.answerClaim = () => {
        clearTimeout(timer);
        entry.answerClaim = undefined;
        entry.lapsesAt = Date.now() + RESERVATION;
        resolve();
      };
    });
  }

  /** Removes the entry of a waiter that gives up. */
  leave(nonce: string): void {
    this.#drop((entry) => entry.nonce === nonce);
  }

  /**
   * Drops what has lapsed, and wakes the next waiter if the lock is free. `expires` is when the lock's lease ends, in ms
   * since 1970. Call it after each request.
   */
  advance(expires: number): void {
    const now = Date.now();
    this.dropLapsed(expires, now);

    const isFree = expires <= now;
    const next = isFree ? this.#next : undefined;
    if (next !== this.#woken) {
      this.#woken = next;
      if (next === RACERS) this.#wakeRacers();
      else next?.answerClaim?.();
    }

    this.#schedule(expires, now);
  }

  /** Call it before each request. */
  dropLapsed(expires: number, now: number): void {
    this.#drop((entry) => entry.lapsesAt <= now);

    const isUnusedTurn = expires <= now && this.#turns[0] === RACERS && this.#racersLapseAt <= now;
    if (isUnusedTurn) this.#turns.shift();
  }

  /**
   * Whose turn it is while the lock is free. A woken waiter keeps its turn, and without any waiter it is the racers'.
   * Under overload the newest waiter goes first, because it has the most time left.
   */
  get #next(): Turn {
    const woken = this.#woken;
    if (woken && woken !== RACERS && this.#turns.includes(woken)) return woken;

    const first = this.#turns[0] ?? RACERS;
    return first !== RACERS && this.#overload.isActive ? this.#entries.at(-1)! : first;
  }

  get #entries(): Entry[] {
    return this.#turns.filter((turn) => turn !== RACERS);
  }

  #find(nonce: string): Entry | undefined {
    return this.#entries.find((entry) => entry.nonce === nonce);
  }

  /** Removes entries that were not served. */
  #drop(isDropped: (entry: Entry) => boolean): void {
    const [first] = this.#entries;
    if (first && isDropped(first)) this.#overload.firstWaiterLeft();
    this.#remove(isDropped);
  }

  #remove(isRemoved: (entry: Entry) => boolean): void {
    const kept: Turn[] = [];
    for (const turn of this.#turns) {
      if (turn !== RACERS && isRemoved(turn)) turn.answerClaim?.();
      else if (turn !== RACERS || kept.at(-1) !== RACERS) kept.push(turn);
    }

    this.#turns = kept;
    if (this.#entries.length === 0) this.#overload.reset();
  }

  /** The timer runs only while an entry waits, because it keeps the object from hibernating. */
  #schedule(expires: number, now: number): void {
    if (this.#timer !== undefined) clearTimeout(this.#timer);
    this.#timer = undefined;
    const lapses = this.#entries.map(({ lapsesAt }) => lapsesAt);
    if (lapses.length === 0) return;

    const changes = [...lapses, expires, this.#racersLapseAt].filter((time) => time > now);
    this.#timer = setTimeout(() => this.advance(expires), Math.min(...changes) - now);
  }
}
