// Carries out the actions of an exploration. The dialect chooses the schedules.
import { sharedByCopies } from "../base/copies.js";
import { fencedHook } from "../fenced/observer.js";
import type { ExplorationAction, FenceOffer } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import { memory } from "../stores/memory.js";
import { hideWarnings } from "../stores/self-check.js";
import type { Micros } from "../base/vocabulary.js";
import { Database } from "./database.js";
import { ExplorationError, describeError, describeValue } from "./outcome.js";
import { type RawExploration, Side, type Thrown, currentSide } from "./side.js";
import { ObservedCall } from "./steps.js";
import type { ExploreOptions, Report } from "./types.js";

const FUNCTIONS = ["setup", "work", "check"];
const OPTIONAL_FUNCTIONS = ["rival", "isBlocked"];
const SETTINGS = ["database", "blockedAfter", "replay", "maxSchedules", "timeout"];

/** The director of each side, because several explorations may run at once. */
const directors = sharedByCopies("directors", new WeakMap<Side, Director>());

// The test may replace these with fake ones later.
const { setTimeout, clearTimeout } = globalThis;
const now = performance.now.bind(performance);

/**
 * Tests `work` under every schedule of one expiry, or rejects with an `ExplorationError`.
 *
 * For each schedule, this calls `setup`, runs `work` up to a `checkpoint`, and expires its lease. A rival then runs up
 * to one of its own points. Both finish, and `check` gets their outcomes. Each schedule runs twice: the paused side
 * learns of its loss when it resumes, or never does.
 */
export async function explorePauses<T, R = T>(options: ExploreOptions<T, R>): Promise<Report> {
  checkOptions(options);
  const database = options.database === undefined ? undefined : new Database(options.database);
  const exploration = wasm().new_exploration({
    replay: options.replay,
    maxSchedules: options.maxSchedules,
    timeout: toMicros(options.timeout),
    blockedAfter: toMicros(options.blockedAfter),
    canAsk: options.isBlocked !== undefined || database !== undefined,
    hasDatabase: database !== undefined,
  });

  fencedHook.observerOf = observerOf;
  hideWarnings(isPlannedLoss);

  try {
    if (database) await database.open();
    return await new Director(exploration, options, database).run();
  } finally {
    exploration.free();
    await database?.close();
  }
}

function observerOf(claims: readonly FenceOffer[]): ObservedCall | undefined {
  const side = currentSide();
  return side?.isRunning ? directors.get(side)?.observe(side, claims) : undefined;
}

/** `locks.fenced` warns of a loss after its commit. That would happen in many schedules, and bury a failure's timeline. */
function isPlannedLoss(message: string): boolean {
  return currentSide() !== undefined && /has committed, but the lease .*has ended/s.test(message);
}

class Director {
  readonly #exploration: RawExploration;
  readonly #options: ExploreOptions<any, any>;
  readonly #database: Database | undefined;
  #first: Side;
  #rival: Side;
  /** The fenced calls of the current schedule. */
  #calls: ObservedCall[] = [];
  #checkError: Thrown | undefined;
  /** Ends the current wait. */
  #wake: (() => void) | undefined;

  constructor(exploration: RawExploration, options: ExploreOptions<any, any>, database: Database | undefined) {
    this.#exploration = exploration;
    this.#options = options;
    this.#database = database;
    [this.#first, this.#rival] = this.#newSides();
  }

  async run(): Promise<Report> {
    const began = now();
    try {
      for (;;) {
        const action: ExplorationAction = this.#exploration.next_action(toMicros(now() - began));
        if (action.kind === "pass") return { schedules: action.schedules, blocked: action.blocked };
        if (action.kind === "fail") throw new ExplorationError(action.message, action.replay, this.#cause());

        await this.#perform(action);
        this.#database?.throwIfFailed();
      }
    } finally {
      this.#first.abandon();
      this.#rival.abandon();
    }
  }

  observe(side: Side, claims: readonly FenceOffer[]): ObservedCall {
    const call = new ObservedCall(side, claims, this.#database);
    this.#calls.push(call);
    return call;
  }

  async #perform(action: ExplorationAction): Promise<void> {
    const { setup, work, rival = work } = this.#options;
    switch (action.kind) {
      case "setup":
        [this.#first, this.#rival] = this.#newSides();
        this.#calls = [];
        this.#database?.beginSchedule();
        await setup();
        break;
      case "start":
        this.#side(action).start(action.isRival ? rival : work);
        break;
      case "resume":
        this.#side(action).resume();
        break;
      case "expire":
        this.#first.locks.expire();
        break;
      case "revealLoss":
        this.#first.locks.revealLoss();
        break;
      case "wait":
        await this.#wait(action.time);
        break;
      case "askIfBlocked":
        this.#exploration.answered(await this.#isBlocked());
        break;
      case "check":
        await this.#check();
        break;
    }
  }

  #newSides(): [Side, Side] {
    const store = memory();
    const wake = () => this.#wake?.();
    const onGrant = this.#database?.useFence.bind(this.#database);

    const newSide = (isRival: boolean) => {
      const side = new Side(this.#exploration, isRival, store, wake, onGrant);
      directors.set(side, this);
      return side;
    };
    return [newSide(false), newSide(true)];
  }

  #side({ isRival }: { isRival: boolean }): Side {
    return isRival ? this.#rival : this.#first;
  }

  #wait(time: Micros): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, time / 1_000);
      this.#wake = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  async #isBlocked(): Promise<boolean> {
    const { isBlocked } = this.#options;
    const answer: unknown = isBlocked ? await isBlocked() : false;
    // A query's result is truthy whatever it holds, and would make every schedule count as blocked.
    if (typeof answer !== "boolean") throw new TypeError(`isBlocked must return a boolean, not ${typeof answer}`);

    const isQueued = this.#calls.some((call) => this.#calls.some((other) => call.waitsFor(other)));
    return answer || isQueued || ((await this.#database?.isBlocked()) ?? false);
  }

  async #check(): Promise<void> {
    try {
      const result = await this.#options.check(this.#first.outcome!, this.#rival.outcome!);
      if (result !== undefined && !result) this.#exploration.check_failed(`it returned ${describeValue(result)}`);
    } catch (error) {
      this.#checkError = { cause: error };
      this.#exploration.check_failed(describeError(error));
    }
  }

  #cause(): Thrown | undefined {
    return this.#checkError ?? this.#first.unexpectedError ?? this.#rival.unexpectedError;
  }
}

function checkOptions(options: object): void {
  const given: Record<string, unknown> = { ...options };

  const known = [...FUNCTIONS, ...OPTIONAL_FUNCTIONS, ...SETTINGS];
  const unknown = Object.keys(given).find((name) => !known.includes(name));
  if (unknown) throw new TypeError(`explorePauses() has no option "${unknown}"`);

  const present = OPTIONAL_FUNCTIONS.filter((name) => given[name] !== undefined);
  for (const name of [...FUNCTIONS, ...present]) {
    if (typeof given[name] !== "function") throw new TypeError(`the option ${name} must be a function`);
  }
}

function toMicros(milliseconds: number | undefined): Micros | undefined {
  return milliseconds === undefined ? undefined : Math.ceil(milliseconds * 1_000);
}
