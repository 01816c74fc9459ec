// The public types of release 0.1.0, without comments and private members. Never edit this file.
export type EndReason = LossReason | "released" | "broken";
export declare class LeaseLostError extends Error {
  readonly lock: string;
  readonly reason: EndReason;
  readonly name = "LeaseLostError";
  constructor(lock: string, reason: EndReason, options?: ErrorOptions);
}
export declare class LeaseDeniedError extends Error {
  readonly lock: string;
  readonly reason: DenyReason["kind"];
  readonly name = "LeaseDeniedError";
  constructor(lock: string, reason: DenyReason["kind"], options?: ErrorOptions);
}
export declare class StoreError extends Error {
  readonly failure: Failure;
  readonly name = "StoreError";
  constructor(failure: Failure, message: string, options?: ErrorOptions);
}
export declare class StaleTokenError extends Error {
  readonly offered: Token;
  readonly highest: Token;
  readonly name = "StaleTokenError";
  constructor(offered: Token, highest: Token);
}
export declare class OutOfOrderError extends Error {
  readonly offered: bigint;
  readonly last: bigint;
  readonly name = "OutOfOrderError";
  constructor(offered: bigint, last: bigint);
}
export declare class Fence {
  constructor(highest?: Token);
  get highest(): Token | undefined;
  install(token: Token): void;
  admit(token: Token, write?: bigint): void;
}
export declare class FenceMap<Key> {
  readonly capacity: number;
  constructor(capacity: number);
  get size(): number;
  highest(key: Key): Token | undefined;
  install(key: Key, token: Token): void;
  admit(key: Key, token: Token, write?: bigint): void;
  delete(key: Key): boolean;
}
export type TokenWentBack = Omit<
  Extract<
    Event,
    {
      kind: "tokenWentBack";
    }
  >,
  "kind"
>;
export declare class HeldLease implements AsyncDisposable {
  readonly name: string;
  readonly tokenWentBack: TokenWentBack | undefined;
  get token(): Token;
  get signal(): AbortSignal;
  check(): void;
  lost(): Promise<never>;
  release(): Promise<boolean>;
  [Symbol.asyncDispose](): Promise<void>;
}
declare abstract class Machine<Input, Output> {
  handle(now: Instant, input: Input): void;
  poll(): Output;
  held(now: Instant): Held | undefined;
  remember(seen: Token): void;
}
export declare class Lease extends Machine<Input, Output> {
  constructor(config?: Config, instance?: number);
}
export declare class Quorum extends Machine<QuorumInput, QuorumOutput> {
  constructor(nodes: 3 | 5, config?: Config, instance?: number);
}
export interface LeaseOptions {
  ttl?: number | undefined;
  grace?: number | undefined;
}
export interface LockOptions extends LeaseOptions {
  signal?: AbortSignal | undefined;
  ifAvailable?: boolean | undefined;
  mode?: "exclusive" | undefined;
  steal?: false | undefined;
}
type IfAvailable = LockOptions & {
  ifAvailable: true;
};
type Waiting = LockOptions & {
  ifAvailable?: false | undefined;
};
type Callback<Lease, T> = (lease: Lease) => T | PromiseLike<T>;
export interface LockManagerSnapshot {
  held: LockInfo[];
  pending: LockInfo[];
}
export interface LockInfo {
  name: string;
  mode: "exclusive";
}
export declare class LockManager {
  constructor(store: Store, options?: LeaseOptions);
  request<T>(name: string, callback: Callback<HeldLease, T>): Promise<T>;
  request<T>(name: string, options: IfAvailable, callback: Callback<HeldLease | null, T>): Promise<T>;
  request<T>(name: string, options: Waiting, callback: Callback<HeldLease, T>): Promise<T>;
  request<T>(name: string, options: LockOptions, callback: Callback<HeldLease | null, T>): Promise<T>;
  acquire(name: string, options: IfAvailable): Promise<HeldLease | null>;
  acquire(name: string, options?: Waiting): Promise<HeldLease>;
  acquire(name: string, options?: LockOptions): Promise<HeldLease | null>;
  query(): Promise<LockManagerSnapshot>;
}
export interface Call {
  lock: string;
  request: Request;
  signal: AbortSignal;
  hint(): void;
}
export interface Store {
  readonly waiting?: "poll" | "pollAndWatch" | "queue";
  readonly quantum?: Micros;
  ask(call: Call): Promise<Reply>;
}
export declare function fromFunction(ask: Store["ask"]): Store;
export type Instant = number;
export type Micros = number;
export type Token = bigint;
export type Nonce = bigint;
export interface OpId {
  instance: number;
  generation: number;
  sequence: number;
}
export type Failure =
  | {
      kind: "notSent";
    }
  | {
      kind: "unknown";
    }
  | {
      kind: "refused";
      permanent: boolean;
      retryAfter?: Micros | undefined;
    };
export type Promised =
  | {
      kind: "term";
      term: Micros;
    }
  | {
      kind: "session";
    }
  | {
      kind: "place";
    };
export type Reply =
  | {
      kind: "granted";
      nonce: Nonce;
      token: Token;
      promise: Promised;
    }
  | {
      kind: "busy";
      retryAfter?: Micros | undefined;
      holder?: Token | undefined;
    }
  | {
      kind: "enqueued";
      nonce: Nonce;
      term: Micros;
      retryAfter?: Micros | undefined;
    }
  | {
      kind: "notYet";
      retryAfter?: Micros | undefined;
    }
  | {
      kind: "renewed";
      term: Micros;
    }
  | {
      kind: "gone";
    }
  | {
      kind: "released";
    }
  | {
      kind: "watching";
    };
export type Request =
  | {
      kind: "acquire";
      nonce: Nonce;
      term: Micros;
      block: boolean;
    }
  | {
      kind: "enqueue";
      nonce: Nonce;
      term: Micros;
    }
  | {
      kind: "claim";
      nonce: Nonce;
      term: Micros;
    }
  | {
      kind: "renew";
      nonce: Nonce;
      term: Micros;
    }
  | {
      kind: "release";
      nonce: Nonce;
    }
  | {
      kind: "disconnect";
      nonce: Nonce;
    }
  | {
      kind: "watch";
      nonce: Nonce;
    }
  | {
      kind: "unwatch";
      nonce: Nonce;
    };
export type Wait =
  | {
      kind: "once";
    }
  | {
      kind: "until";
      until: Instant;
    }
  | {
      kind: "forever";
    };
export type Input =
  | {
      kind: "acquire";
      entropy: bigint;
      wait: Wait;
    }
  | {
      kind: "release";
    }
  | {
      kind: "cancel";
    }
  | {
      kind: "reply";
      op: OpId;
      reply: Reply;
      asOf?: Instant | undefined;
    }
  | {
      kind: "failed";
      op: OpId;
      failure: Failure;
    }
  | {
      kind: "hint";
    }
  | {
      kind: "sessionLost";
      nonce: Nonce;
    }
  | {
      kind: "tick";
    };
export type Basis =
  | {
      kind: "term";
      until: Instant;
    }
  | {
      kind: "session";
      lastOk: Instant;
    };
export type LossReason = "expired" | "gone" | "sessionLost" | "sessionUnknown" | "clockWentBack";
export type DenyReason =
  | {
      kind: "inUse";
    }
  | {
      kind: "busy";
    }
  | {
      kind: "failed";
      failure: Failure;
    }
  | {
      kind: "tooLate";
    }
  | {
      kind: "cancelled";
    }
  | {
      kind: "sessionLost";
    }
  | {
      kind: "clockWentBack";
    };
export type Event =
  | {
      kind: "acquired";
      token: Token;
      basis: Basis;
    }
  | {
      kind: "atRisk";
    }
  | {
      kind: "recovered";
      basis: Basis;
    }
  | {
      kind: "stopping";
      until: Instant;
    }
  | {
      kind: "lost";
      reason: LossReason;
    }
  | {
      kind: "released";
      confirmed: boolean;
    }
  | {
      kind: "denied";
      reason: DenyReason;
    }
  | {
      kind: "tokenWentBack";
      seen: Token;
      got: Token;
    }
  | {
      kind: "closed";
    };
export type Output =
  | {
      kind: "event";
      generation: number;
      event: Event;
    }
  | {
      kind: "request";
      op: OpId;
      request: Request;
      respondBy: Instant;
    }
  | {
      kind: "wait";
      until?: Instant | undefined;
    };
export interface Held {
  token: Token;
  basis: Basis;
}
export type NodeRequest =
  | {
      kind: "lock";
      nonce: Nonce;
      term: Micros;
      guess: Token;
    }
  | {
      kind: "raise";
      nonce: Nonce;
      token: Token;
    }
  | {
      kind: "renew";
      nonce: Nonce;
      term: Micros;
    }
  | {
      kind: "release";
      nonce: Nonce;
    };
export type NodeReply =
  | {
      kind: "locked";
      nonce: Nonce;
      term: Micros;
      accepted: boolean;
      counter?: Token | undefined;
    }
  | {
      kind: "busy";
      retryAfter?: Micros | undefined;
      counter?: Token | undefined;
    }
  | {
      kind: "raised";
    }
  | {
      kind: "higher";
      counter: Token;
    }
  | {
      kind: "renewed";
      term: Micros;
    }
  | {
      kind: "gone";
    }
  | {
      kind: "released";
    };
export type QuorumInput =
  | Extract<
      Input,
      {
        kind: "acquire" | "release" | "cancel" | "failed" | "hint" | "tick";
      }
    >
  | {
      kind: "reply";
      op: OpId;
      reply: NodeReply;
    };
export type QuorumOutput =
  | Extract<
      Output,
      {
        kind: "event" | "wait";
      }
    >
  | {
      kind: "request";
      node: number;
      op: OpId;
      request: NodeRequest;
      respondBy: Instant;
    };
export type Config = {
  [Name in keyof Settings]?: Settings[Name] | undefined;
};
export interface Settings {
  term: Micros;
  grace?: Micros | undefined;
  drift: number;
  quantum: Micros;
  margin: Micros;
  attemptTimeout?: Micros | undefined;
  pollFloor: Micros;
  pollCeiling: Micros;
  waiting: "poll" | "pollAndWatch" | "queue" | "block";
  assurance: "term" | "session";
}
export type Outcome =
  | {
      kind: "ok";
    }
  | {
      kind: "error";
      message: string;
    };
export interface Leader {
  token: Token;
  value: string;
}
export type Leadership = HeldLease & {
  proclaim(value: string): void;
};
export interface CampaignOptions extends LeaseOptions {
  signal?: AbortSignal | undefined;
}
type Term<T> = (leadership: Leadership) => T | PromiseLike<T>;
export declare class Election {
  readonly name: string;
  constructor(store: Store, name: string, options?: LeaseOptions);
  campaign<T>(value: string, callback: Term<T>): Promise<T>;
  campaign<T>(value: string, options: CampaignOptions, callback: Term<T>): Promise<T>;
  leader(): Promise<Leader | null>;
  leaders({ signal }?: { signal?: AbortSignal | undefined }): AsyncGenerator<Leader | null, never, void>;
}
export declare function init(compiled: WebAssembly.Module): void;
export declare function azureBlob(container: string, options?: HttpOptions): Store;
export declare function etcd(url: string, options?: HttpOptions): Store;
export interface HttpOptions {
  headers?: Record<string, string>;
  fetch?: typeof globalThis.fetch;
}
export interface RedisOptions extends HttpOptions {
  token?: string;
}
export declare function redis(url: string, { token, ...options }?: RedisOptions): Store;
export declare class PageBlobFence {
  constructor(blob: string, options?: HttpOptions);
  install(token: Token, signal?: AbortSignal): Promise<void>;
  write(token: Token, start: number, pages: Uint8Array<ArrayBuffer>, signal?: AbortSignal): Promise<void>;
}
export {};
