// The words of the machines, and how they are written. Each codec lists variants and fields in the order of the
// core's source; the recorded traces notice when that changes.
import { type Codec, as, flag, optional, struct, text, union, whole, wide, word } from "./codec.js";

/** A reading of the caller's clock, in microseconds from any origin. `Infinity` means never. */
export type Instant = number;

/** A duration in microseconds. `Infinity` means no limit. */
export type Micros = number;

/** A fencing token, from 1 to 2^63 − 1. It increases with every grant of the same lock. */
export type Token = bigint;

/** The 128-bit identifier of one attempt to acquire a lease. */
export type Nonce = bigint;

/** The identifier of one request. Pass it back with the reply. */
export interface OpId {
  instance: number;
  generation: number;
  sequence: number;
}

/** Why a request failed, and whether the store may have executed it. */
export type Failure =
  /** It was not executed, because it never left this host. */
  | { kind: "notSent" }
  /** It may have been executed: it was sent, but no response arrived. */
  | { kind: "unknown" }
  /** It was not executed, because the store rejected it. If `permanent`, a retry cannot succeed. */
  | { kind: "refused"; permanent: boolean; retryAfter?: Micros | undefined };

/** How long a grant is valid. */
export type Promised =
  /** For at least this TTL, counted from when the request was sent. */
  | { kind: "term"; term: Micros }
  /** As long as the session is alive. */
  | { kind: "session" }
  /** As long as the queue entry is valid. Only in reply to `claim`. */
  | { kind: "place" };

/** A store's reply. */
export type Reply =
  /** `nonce` holds the lease. A reply to `acquire`, `enqueue` or `claim`. */
  | { kind: "granted"; nonce: Nonce; token: Token; promise: Promised }
  /** Another client holds the lease. A reply to `acquire`. */
  | { kind: "busy"; retryAfter?: Micros | undefined; holder?: Token | undefined }
  /** `nonce` has an entry in the queue. A reply to `enqueue`; see `notYet` for `retryAfter`. */
  | { kind: "enqueued"; nonce: Nonce; term: Micros; retryAfter?: Micros | undefined }
  /**
   * The queue entry is not first yet. A reply to `claim`. A store that sends hints without a `watch` sets `retryAfter`
   * to the time until the next poll.
   */
  | { kind: "notYet"; retryAfter?: Micros | undefined }
  /** The lease or queue entry was extended by `term`. A reply to `renew`. */
  | { kind: "renewed"; term: Micros }
  /** The store has no record of the nonce. A reply to `renew`, `claim` or `release`. */
  | { kind: "gone" }
  /** The lease or queue entry was removed. A reply to `release` or `disconnect`. */
  | { kind: "released" }
  /** The watch is established. A reply to `watch`. */
  | { kind: "watching" };

/** A request for a store. `term` is the requested TTL. */
export type Request =
  /** Acquire the lease if it is free or already belongs to `nonce`. */
  | { kind: "acquire"; nonce: Nonce; term: Micros; block: boolean }
  /** Join the queue, or acquire the lease if the queue is empty. */
  | { kind: "enqueue"; nonce: Nonce; term: Micros }
  /** Acquire the lease if this queue entry is first. */
  | { kind: "claim"; nonce: Nonce; term: Micros }
  /** Extend the lease or the queue entry. It must never create one. */
  | { kind: "renew"; nonce: Nonce; term: Micros }
  /** Remove the lease or queue entry of `nonce`, and never another client's. */
  | { kind: "release"; nonce: Nonce }
  /** Close the connection that `nonce` used. */
  | { kind: "disconnect"; nonce: Nonce }
  /** Start delivering hints for this lock. */
  | { kind: "watch"; nonce: Nonce }
  /** Stop delivering hints. There is no reply. */
  | { kind: "unwatch"; nonce: Nonce };

/** How long to wait while another client holds the lock. */
export type Wait = { kind: "once" } | { kind: "until"; until: Instant } | { kind: "forever" };

/** An input to a `Lease`: a command, a reply or a timer tick. */
export type Input =
  /** `entropy` must be 128 fresh random bits. Never reuse them. */
  | { kind: "acquire"; entropy: bigint; wait: Wait }
  | { kind: "release" }
  | { kind: "cancel" }
  /** `asOf` is when the exchange that produced the reply began, if that was before the request was polled. */
  | { kind: "reply"; op: OpId; reply: Reply; asOf?: Instant | undefined }
  | { kind: "failed"; op: OpId; failure: Failure }
  /** The lock may have become free. */
  | { kind: "hint" }
  | { kind: "sessionLost"; nonce: Nonce }
  /** Time has passed. */
  | { kind: "tick" };

/** What keeps a held lease valid. */
export type Basis =
  /** A TTL: no other client can hold the lease before `until`. */
  | { kind: "term"; until: Instant }
  /** A session, which guarantees no minimum duration. */
  | { kind: "session"; lastOk: Instant };

/** Why a lease was lost. */
export type LossReason = "expired" | "gone" | "sessionLost" | "sessionUnknown" | "clockWentBack";

/** Why a lease was not acquired. */
export type DenyReason =
  | { kind: "inUse" }
  | { kind: "busy" }
  | { kind: "failed"; failure: Failure }
  | { kind: "tooLate" }
  | { kind: "cancelled" }
  | { kind: "sessionLost" }
  | { kind: "clockWentBack" };

/** An event for the application. */
export type Event =
  | { kind: "acquired"; token: Token; basis: Basis }
  /** A renewal failed. It is retried unless the store refused it permanently. */
  | { kind: "atRisk" }
  | { kind: "recovered"; basis: Basis }
  /** The lease is about to end and cannot recover. Stop the protected work before `until`. */
  | { kind: "stopping"; until: Instant }
  | { kind: "lost"; reason: LossReason }
  | { kind: "released"; confirmed: boolean }
  | { kind: "denied"; reason: DenyReason }
  /** The store has lost data. A fence that has seen a higher token will reject the new holder. */
  | { kind: "tokenWentBack"; seen: Token; got: Token }
  /** All clean-up at the store has finished. */
  | { kind: "closed" };

/** An output of a `Lease`. */
export type Output =
  | { kind: "event"; generation: number; event: Event }
  /** Send this request. Without a reply by `respondBy`, the machine assumes the failure `unknown`. */
  | { kind: "request"; op: OpId; request: Request; respondBy: Instant }
  /** There are no more outputs. Call `handle` when something happens, and at `until` at the latest. */
  | { kind: "wait"; until?: Instant | undefined };

/** The state of a held lease. */
export interface Held {
  token: Token;
  basis: Basis;
}

/** A request for one node of a `Quorum`. */
export type NodeRequest =
  | { kind: "lock"; nonce: Nonce; term: Micros; guess: Token }
  | { kind: "raise"; nonce: Nonce; token: Token }
  | { kind: "renew"; nonce: Nonce; term: Micros }
  | { kind: "release"; nonce: Nonce };

/** The reply of one node of a `Quorum`. */
export type NodeReply =
  | { kind: "locked"; nonce: Nonce; term: Micros; accepted: boolean; counter?: Token | undefined }
  | { kind: "busy"; retryAfter?: Micros | undefined; counter?: Token | undefined }
  | { kind: "raised" }
  | { kind: "higher"; counter: Token }
  | { kind: "renewed"; term: Micros }
  | { kind: "gone" }
  | { kind: "released" };

/** An input to a `Quorum`. */
export type QuorumInput =
  | Extract<Input, { kind: "acquire" | "release" | "cancel" | "failed" | "hint" | "tick" }>
  | { kind: "reply"; op: OpId; reply: NodeReply };

/** An output of a `Quorum`. */
export type QuorumOutput =
  | Extract<Output, { kind: "event" | "wait" }>
  | { kind: "request"; node: number; op: OpId; request: NodeRequest; respondBy: Instant };

/** The configuration of a state machine. Settings that are omitted or `undefined` take their defaults. */
export type Config = { [Name in keyof Settings]?: Settings[Name] | undefined };

/** All settings of a state machine. */
export interface Settings {
  /** The TTL to request. Default: 30 s. */
  term: Micros;
  /** How long before the deadline `stopping` is reported. Default: a tenth of the TTL, between 0.1 s and 5 s. */
  grace?: Micros | undefined;
  /** The largest difference between the rates of two clocks, in parts per million. Default: 1,000. */
  drift: number;
  /** The resolution of the store's clock. Default: 1 ms. */
  quantum: Micros;
  /** A safety margin subtracted from every TTL. Default: 1 ms. */
  margin: Micros;
  /** The timeout for one request. Default: a sixth of the TTL, at most 5 s. */
  attemptTimeout?: Micros | undefined;
  /** The shortest pause between polls while waiting. Default: 20 ms. */
  pollFloor: Micros;
  /** The longest pause between polls while waiting. Default: 1 s. */
  pollCeiling: Micros;
  /** How clients wait for a held lock. Default: `poll`. */
  waiting: "poll" | "pollAndWatch" | "queue" | "block";
  /** Whether the store's leases have a TTL (`term`) or last as long as a session. Default: `term`. */
  assurance: "term" | "session";
}

/** What an instant and a span have for infinity. */
const never = (1n << 64n) - 1n;

const unending: Codec<number> = as<number, bigint>(
  wide,
  (value) => (value === Infinity ? never : BigInt(Math.floor(value))),
  (value) => (value === never ? Infinity : Number(value)),
);

export const instant: Codec<Instant> = unending;

export const micros: Codec<Micros> = as(
  struct<{ seconds: number; nanos: number }>({ seconds: unending, nanos: whole }),
  (span) => ({
    seconds: Math.floor(span / 1e6),
    nanos: span === Infinity ? 0 : Math.floor(span % 1e6) * 1e3,
  }),
  ({ seconds, nanos }) => seconds * 1e6 + Math.floor(nanos / 1e3),
);

export const token: Codec<Token> = {
  write(to, value) {
    if (typeof value !== "bigint" || value < 1n || value >= 1n << 63n) {
      throw new RangeError(`${value} is no fencing token: it must be a bigint from 1 to 2^63 - 1`);
    }
    wide.write(to, value);
  },
  read: (from) => wide.read(from),
};

/** 16 bytes, the first of which is the highest: a nonce in hexadecimal reads as a store shows it. */
export const nonce: Codec<Nonce> = {
  write(to, value) {
    for (let shift = 120n; shift >= 0n; shift -= 8n) to.byte(Number((value >> shift) & 0xffn));
  },
  read: (from) => from.take(16).reduce((value, byte) => (value << 8n) | BigInt(byte), 0n),
};

export const op = struct<OpId>({ instance: whole, generation: whole, sequence: whole });

export const failure = union<Failure>({
  notSent: {},
  unknown: {},
  refused: { permanent: flag, retryAfter: optional(micros) },
});

export const reply = union<Reply>({
  granted: { nonce, token, promise: union<Promised>({ term: { term: micros }, session: {}, place: {} }) },
  busy: { retryAfter: optional(micros), holder: optional(token) },
  enqueued: { nonce, term: micros, retryAfter: optional(micros) },
  notYet: { retryAfter: optional(micros) },
  renewed: { term: micros },
  gone: {},
  released: {},
  watching: {},
});

export const request = union<Request>({
  acquire: { nonce, term: micros, block: flag },
  enqueue: { nonce, term: micros },
  claim: { nonce, term: micros },
  renew: { nonce, term: micros },
  release: { nonce },
  disconnect: { nonce },
  watch: { nonce },
  unwatch: { nonce },
});

const acquire = {
  entropy: nonce,
  wait: union<Wait>({ once: {}, until: { until: instant }, forever: {} }),
};

export const input = union<Input>({
  acquire,
  release: {},
  cancel: {},
  reply: { op, reply, asOf: optional(instant) },
  failed: { op, failure },
  hint: {},
  sessionLost: { nonce },
  tick: {},
});

const basis = union<Basis>({ term: { until: instant }, session: { lastOk: instant } });

const event = union<Event>({
  acquired: { token, basis },
  atRisk: {},
  recovered: { basis },
  stopping: { until: instant },
  lost: { reason: word("expired", "gone", "sessionLost", "sessionUnknown", "clockWentBack") },
  released: { confirmed: flag },
  denied: {
    reason: union<DenyReason>({
      inUse: {},
      busy: {},
      failed: { failure },
      tooLate: {},
      cancelled: {},
      sessionLost: {},
      clockWentBack: {},
    }),
  },
  tokenWentBack: { seen: token, got: token },
  closed: {},
});

const told = { generation: whole, event };

export const output = union<Output>({
  event: told,
  request: { op, request, respondBy: instant },
  wait: { until: optional(instant) },
});

export const held = struct<Held>({ token, basis });

export const quorumInput = union<QuorumInput>({
  acquire,
  release: {},
  cancel: {},
  reply: {
    op,
    reply: union<NodeReply>({
      locked: { nonce, term: micros, accepted: flag, counter: optional(token) },
      busy: { retryAfter: optional(micros), counter: optional(token) },
      raised: {},
      higher: { counter: token },
      renewed: { term: micros },
      gone: {},
      released: {},
    }),
  },
  failed: { op, failure },
  hint: {},
  tick: {},
});

export const quorumOutput = union<QuorumOutput>({
  event: told,
  request: {
    node: whole,
    op,
    request: union<NodeRequest>({
      lock: { nonce, term: micros, guess: token },
      raise: { nonce, token },
      renew: { nonce, term: micros },
      release: { nonce },
    }),
    respondBy: instant,
  },
  wait: { until: optional(instant) },
});

export const settings = struct<Settings>({
  term: micros,
  grace: optional(micros),
  drift: whole,
  quantum: micros,
  margin: micros,
  attemptTimeout: optional(micros),
  pollFloor: micros,
  pollCeiling: micros,
  waiting: word("poll", "pollAndWatch", "queue", "block"),
  assurance: word("term", "session"),
});

/** Success, or an error message. */
export type Outcome = { kind: "ok" } | { kind: "error"; message: string };
export const outcome = union<Outcome>({ ok: {}, error: { message: text } });
