// Runs one state machine: sends its requests, keeps its timer and reports its events.
import { Alarm } from "../runtime/alarm.js";
import type { Answered } from "../base/answered.js";
import { UNCOUNTED, clock } from "../runtime/clock.js";
import { StoreError, isPermanent } from "../base/errors.js";
import type { DetachStep, LimitStep, PassedOn, Streak } from "../generated/types.js";
import { type Caller, type CurrentWait, PendingCall } from "../base/pending-call.js";
import type { AnyEvent, AnyInput, AnyMachine, AnyOutput, AnyReply, AnyRequest, Protocol } from "../wasm/protocol.js";
import { isInstance } from "../base/realms.js";
import type { Renewer, Store } from "../base/store.js";
import type { Config, Held, Instant, Micros, Nonce, OpId, Token } from "../base/vocabulary.js";

/** A call is aborted this long before the machine gives up on it, so that the store can say what went wrong. In µs. */
const ABORT_LEAD = 2_000;

/**
 * For how many turns of the event loop the timeout of a renewal is postponed. Timers run before I/O, so after a pause
 * its reply may be waiting to be read, and a request can need several round trips.
 */
const EXTRA_TURNS = 4;

/** The drivers of a page. Elsewhere none are listed, since a Worker's runtime can cancel one without notice. */
const pageDrivers = new Set<Driver>();
let listening = false;
let instances = 0;

/** Makes a page that was hidden, frozen or in the back-forward cache check the clock before its own listeners run. */
function listenToPage(): void {
  listening = true;
  const tick = () => pageDrivers.forEach((driver) => driver.handle({ kind: "tick" }));
  for (const name of ["visibilitychange", "freeze", "resume", "pageshow"]) {
    globalThis.addEventListener?.(name, tick, { capture: true });
  }
}
if (globalThis.document) listenToPage();

/** An event of the machine, or the failure of the machine itself. */
export type DriverEvent = AnyEvent | { kind: "lost"; reason: "broken" };

export interface Listener {
  event(event: DriverEvent): void;
  /** The machine has accepted a reply. The events that it causes follow. */
  replied(reply: AnyReply): void;
  /** A request failed. If `malformed`, the store returned something that is not a reply. */
  failed(error: unknown, request: AnyRequest, malformed: boolean): void;
  /** A request has been passed to the store. */
  sent?(request: AnyRequest): void;
  /** The driver sends nothing any more. */
  stopped?(): void;
}

export interface Timing {
  term: Micros | undefined;
  grace: Micros | undefined;
  /** In parts per million. */
  drift: number | undefined;
  attemptTimeout?: Micros;
}

/** Returns the settings of a machine for this store. */
export function configFor({ waiting, quantum, polling }: Store, timing: Timing): Config {
  // This runs for every lease, and in V8 a spread that other fields follow is many times slower.
  const { term, grace, drift, attemptTimeout } = timing;
  return { term, grace, drift, attemptTimeout, margin: UNCOUNTED, waiting, quantum, retryRefusals: true, ...polling };
}

interface Flight {
  readonly call: PendingCall<AnyRequest>;
  readonly op: OpId;
  readonly node: number | undefined;
  /** For the renewal of a held lease, the deadline that it is to extend. */
  readonly deadline: Instant | undefined;
  readonly sentAt: Instant;
  extraTurns: number;
}

export class Driver implements Caller, Renewer {
  readonly lock: string;
  readonly hint = (byTimer?: boolean) => (byTimer === true ? this.#wake("hint") : this.handle({ kind: "hint" }));
  wait: CurrentWait | undefined;
  /** How long its latest request for the lock took to be answered, to fail or to time out. */
  lastDuration: Micros = Infinity;
  readonly #protocol: Protocol;
  readonly #listener: Listener;
  readonly #machine: AnyMachine;
  readonly #alarm = new Alarm(() => this.#ring());
  readonly #flights = new Set<Flight>();
  /** The last error of each node that has not replied since, oldest first. */
  #errors: Map<number | undefined, unknown> | undefined;
  /** The nodes whose latest request for the lock timed out. */
  #slowNodes: Set<number | undefined> | undefined;
  #watch: Flight | undefined;
  #finished: AbortController | undefined;
  /** The time of the machine's last input. */
  #now: Instant = 0;
  /** The time of its last input that was no answer, and so has applied every timeout. */
  #timedOutUntil: Instant = 0;
  #isRinging = false;
  /** The callers of a detach that waits for a renewal. */
  #detaching: ((step: DetachStep) => void)[] | undefined;
  #closed = false;
  #stopped = false;

  /** Throws a `RangeError` if the timing is invalid. */
  constructor(protocol: Protocol, lock: string, timing: Timing, listener: Listener) {
    this.lock = lock;
    this.#protocol = protocol;
    this.#listener = listener;
    const config = configFor(protocol.store, timing);
    this.#machine = protocol.createMachine(config, instances++ % 2 ** 32);
    if (!globalThis.document) return;
    if (!listening) listenToPage();
    pageDrivers.add(this);
  }

  get finished(): AbortSignal {
    this.#finished ??= new AbortController();
    if (this.#stopped) this.#finished.abort();
    return this.#finished.signal;
  }

  get store(): Store {
    return this.#protocol.store;
  }

  /** Read it only while the driver runs. */
  get ttl(): Micros {
    return this.#machine.term();
  }

  /** The latest error, unless the store has replied since. */
  get lastError(): unknown {
    return this.#errors && [...this.#errors.values()].at(-1);
  }

  /** Whether most nodes of a quorum refuse permanently. The machine misses that if another node always fails first. */
  get isRefusedByMajority(): boolean {
    return [...(this.#errors?.values() ?? [])].filter(isPermanent).length > (this.store.quorum?.size ?? Infinity) / 2;
  }

  /** Whether its latest request for the lock timed out, in a quorum on most nodes. */
  get isTimingOut(): boolean {
    return (this.#slowNodes?.size ?? 0) > (this.store.quorum?.size ?? 1) / 2;
  }

  /** Returns the lease if it is held right now. This reads the clock, and does not rely on a timer. */
  held(): Held | undefined {
    return this.#stopped ? undefined : this.#machine.held(clock.now());
  }

  /** Reports the grace period if it has begun, without waiting for the timer. */
  warnIfDue(): void {
    if (this.#stopped) return;
    const now = clock.now();
    if (now >= (this.#deadline(now) ?? Infinity) - this.#machine.grace()) this.handle({ kind: "tick" });
  }

  releaseFoundGone(): boolean {
    return !this.#stopped && this.#machine.releaseFoundGone();
  }

  remember(token: Token): void {
    this.#machine.remember(token);
  }

  /** Starts a time limit for the lease, which must be held. The caller keeps its timer. Returns its end. */
  startLimit(limit: Micros, hasOwnGrace: boolean): Instant {
    const now = clock.now();
    this.#machine.startLimit(now, limit, hasOwnGrace);
    return now + limit;
  }

  pollLimit(): LimitStep {
    return this.#machine.pollLimit(clock.now());
  }

  /** Returns the streak and the pause that follow a release while others of the process wait. */
  passOn(streak: Streak): PassedOn | undefined {
    return this.#stopped ? undefined : this.#machine.passOn(clock.now(), streak);
  }

  renewSoon(): void {
    if (this.#stopped) return;
    this.#machine.renewSoon();
    this.handle({ kind: "tick" });
  }

  /** Makes the timer, and so renewals and their events, run in the current asynchronous context. */
  restartTimer(): void {
    const { due } = this.#alarm;
    this.#alarm.clear();
    this.#alarm.set(due);
  }

  timeUntil(instant: Instant): Micros {
    return instant - clock.now();
  }

  handle(input: AnyInput): void {
    if (input.kind === "cancel") this.#withdrawHeldBack();
    if (!this.#accept(input)) return;
    if (input.kind === "acquire" && !this.#protocol.isElection) {
      this.wait = { lock: this.lock, since: this.#now, entropy: input.entropy, wait: input.wait };
    }
    this.#drain();
  }

  /** Tells the machine which requests were never sent. Under overload, releases for those would take all the capacity. */
  #withdrawHeldBack(): void {
    for (const flight of this.#flights) {
      const { call, op } = flight;
      const { heldBack, request } = call;
      if (!heldBack || request.kind === "release") continue;

      const overload = heldBack.overload();
      this.#flights.delete(flight);
      call.abort(WITHDRAWN);
      this.#accept({ kind: "failed", op, failure: { kind: "notSent" } });
      if (overload) this.#listener.failed(overload, request, false);
    }
  }

  /** Leaves the lease in the store. `decided` is called before the listener hears of its end. */
  detach(decided: (step: DetachStep) => void): void {
    if (this.#stopped) return decided({ kind: "notHeld" });
    (this.#detaching ??= []).push(decided);
    this.handle({ kind: "tick" });
  }

  #endDetach(step: DetachStep): void {
    if (step.kind === "pending") return;
    const callers = this.#detaching ?? [];
    this.#detaching = undefined;
    for (const decided of callers) decided(step);
    if (step.kind === "detached") this.#listener.event({ kind: "released", confirmed: false });
  }

  /** Lets the process exit although the machine is still cleaning up. */
  unref(): void {
    this.#alarm.unref();
  }

  /** Discards the machine. It must owe nothing to the store. */
  stop(): void {
    if (this.#stopped) return;
    this.#halt();
    this.#machine.free();
  }

  /** Discards the machine whatever it owes, and aborts its calls. */
  abandon(): void {
    this.stop();
    for (const { call } of this.#flights) call.abort(ABANDONED);
  }

  #halt(): void {
    this.#stopped = true;
    this.#alarm.clear();
    pageDrivers.delete(this);
    this.store.renewers?.delete(this);
    this.#unwatch();
    this.#finished?.abort();
    this.#endDetach({ kind: "notHeld" });
    this.#listener.stopped?.();
  }

  /** Passes an input to the machine, and returns whether that still runs. Throws if the input is malformed. */
  #accept(input: AnyInput): boolean {
    if (this.#stopped) return false;
    try {
      this.#now = clock.now();
      if (input.kind !== "reply" && input.kind !== "failed") this.#timedOutUntil = this.#now;
      this.#machine.handleReplyFirst(this.#now, input);
    } catch (error) {
      this.#trapped(error);
    }
    return !this.#stopped;
  }

  /** Returns whether a flight is a renewal that the lease still needs. Its grace period is never postponed. */
  #mayBeLate({ call, deadline }: Flight, now: Instant): boolean {
    if (deadline === undefined || call.reason || this.#timedOutUntil >= call.respondBy) return false;
    return deadline === this.#deadline(now) && now < deadline - this.#machine.grace();
  }

  #deadline(now: Instant): Instant | undefined {
    const basis = this.#machine.held(now)?.basis;
    return basis?.kind === "term" ? basis.until : undefined;
  }

  /** After a trap the machine cannot be trusted. The lease expires at the store. */
  #trapped(error: unknown): void {
    if (!isInstance(error, WebAssembly.RuntimeError)) throw error;
    this.#record(undefined, error);
    this.#halt();
    this.#listener.event({ kind: "lost", reason: "broken" });
  }

  #drain(): void {
    if (this.#detaching) this.#endDetach(this.#machine.detach(this.#now));
    // A listener or a store may call back into the driver, and even stop it.
    while (!this.#stopped) {
      let output: AnyOutput;
      try {
        output = this.#machine.poll();
      } catch (error) {
        return this.#trapped(error);
      }
      if (output.kind === "wait") return this.#sleep(output.until ?? Infinity);
      if (output.kind === "request") {
        this.#send(output);
      } else {
        if (output.event.kind === "acquired") {
          this.#forgetWait();
          this.store.renewers?.add(this);
        }
        this.#closed ||= output.event.kind === "closed";
        this.#listener.event(output.event);
      }
    }
  }

  #sleep(until: Instant): void {
    for (const { call } of this.#flights) until = Math.min(until, call.respondBy - (call.reason ? 0 : ABORT_LEAD));
    if (this.#closed && until === Infinity) this.stop();
    else this.#alarm.set(until);
  }

  #ring(): void {
    const now = clock.now();
    const overdue = [...this.#flights].filter(({ call }) => now >= call.respondBy - ABORT_LEAD);
    const postponed = overdue.filter((flight) => this.#mayBeLate(flight, now) && flight.extraTurns-- > 0);
    if (postponed.length > 0) return this.#alarm.set(now);
    for (const flight of overdue) {
      const { call, node } = flight;
      if (call.reason) {
        if (now >= call.respondBy) this.#fail(flight, call.reason, false);
      } else {
        const timeout = new StoreError({ kind: "unknown" }, "the store did not answer in time", {
          kind: "unreachable",
        });
        if (this.#errors?.get(node) === undefined) this.#record(node, timeout);
        call.abort(timeout);
      }
    }
    this.#wake("tick");
  }

  /** Handles the input of a timer, and takes the answers that are there at once. */
  #wake(kind: "tick" | "hint"): void {
    this.#isRinging = true;
    this.handle({ kind });
    this.#isRinging = false;
  }

  #send({ op, node, request, respondBy }: Extract<AnyOutput, { kind: "request" }>): void {
    if (request.kind === "watch" || request.kind === "unwatch") this.#unwatch();
    if (request.kind === "unwatch") return this.#endWait(op, request.nonce, respondBy);
    const deadline = request.kind === "renew" ? this.#deadline(this.#now) : undefined;
    const call = new PendingCall(this, request, respondBy);
    const flight = { call, op, node, deadline, sentAt: this.#now, extraTurns: EXTRA_TURNS };
    if (request.kind === "watch") this.#watch = flight;
    this.#flights.add(flight);
    let asked: Answered<AnyReply>;
    try {
      asked = Promise.resolve(this.#protocol.ask(flight.call, node));
    } catch (error) {
      asked = Promise.reject(error);
    }
    this.#listener.sent?.(request);
    if (this.#isRinging && asked.answeredAtOnce) return this.#reply(flight, asked.answeredAtOnce);
    asked.then(
      (reply) => this.#reply(flight, reply),
      (error: unknown) => this.#fail(flight, error, false),
    );
  }

  /** Cancels the reservation, if there may be one. That is clean-up, so it is timed and awaited like a release. */
  #endWait(op: OpId, nonce: Nonce, respondBy: Instant): void {
    const cancel = this.wait?.cancelReservation;
    this.#forgetWait();
    if (!cancel) return;

    const call = new PendingCall(this, { kind: "release", nonce } as const, respondBy);
    const flight = { call, op, node: undefined, deadline: undefined, sentAt: this.#now, extraTurns: 0 };
    this.#flights.add(flight);
    void cancel(call).then(() => {
      this.#settle(flight);
      this.handle({ kind: "tick" });
    });
  }

  #forgetWait(): void {
    if (this.wait) this.wait.hasEnded = true;
    this.wait = undefined;
  }

  #unwatch(): void {
    const watch = this.#watch;
    if (!watch) return;
    this.#watch = undefined;
    this.#flights.delete(watch);
    watch.call.abort(UNWATCHED);
  }

  /** A reply after the timeout is delivered too, so that the machine can release a late grant. */
  #reply(flight: Flight, reply: AnyReply): void {
    try {
      if (!this.#accept({ kind: "reply", op: flight.op, reply })) return;
    } catch (cause) {
      const message = `the store's reply is not valid: ${(cause as Error).message}`;
      return this.#fail(flight, new StoreError({ kind: "unknown" }, message, { cause }), true);
    }
    this.#settle(flight);
    if (reply.kind === "busy" && this.wait?.pollsSoon) this.#machine.pollSoon();
    // Clean-up can succeed although the request that mattered failed.
    if (flight.call.request.kind !== "release") this.#errors?.delete(flight.node);
    this.#listener.replied(reply);
    this.#drain();
  }

  #fail(flight: Flight, error: unknown, malformed: boolean): void {
    if (!this.#settle(flight) || this.#stopped) return;
    const { op, node, call } = flight;
    this.#record(node, error);
    try {
      this.handle({ kind: "failed", op, failure: error instanceof StoreError ? error.failure : { kind: "unknown" } });
    } catch {
      // A custom store's `failure` may be malformed.
      this.handle({ kind: "failed", op, failure: { kind: "unknown" } });
    }
    this.#listener.failed(error, call.request, malformed);
  }

  /** Ends a flight, and returns `false` if it had ended before. */
  #settle(flight: Flight): boolean {
    if (!this.#flights.delete(flight)) return false;
    const { call, node } = flight;
    if (call.request.kind === "release" || call.request.kind === "watch") return true;
    this.lastDuration = clock.now() - flight.sentAt;
    if (call.reason) (this.#slowNodes ??= new Set()).add(node);
    else this.#slowNodes?.delete(node);
    return true;
  }

  #record(node: number | undefined, error: unknown): void {
    this.#errors ??= new Map();
    this.#errors.delete(node);
    this.#errors.set(node, error);
  }
}

const ABANDONED = new DOMException("the manager or store was closed", "AbortError");
const WITHDRAWN = new DOMException("the caller has given up", "AbortError");
const UNWATCHED = new DOMException("hints are not needed any more", "AbortError");
