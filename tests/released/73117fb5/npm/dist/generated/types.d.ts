export interface Detached {
    nonce: Nonce;
    token: Token;
    ttl: Micros;
    drift: Drift;
    margin: Micros;
}
export type Millis = number;
export interface FailedRaise {
    failure: RecordFailure;
    elapsed: Millis;
    ttl?: Millis | undefined;
}
export type FenceResult = {
    kind: "admitted";
    state: FenceState;
} | {
    kind: "stale";
    offered: Token;
    highest: Token;
} | {
    kind: "outOfOrder";
    offered: bigint;
    last: bigint;
};
export type Role = {
    kind: "turnstile";
} | {
    kind: "slot";
    number: number;
} | {
    kind: "queue";
    limit: number;
} | {
    kind: "done";
};
export interface Message {
    path: string;
    body: Uint8Array;
}
export interface Bounds {
    start: bigint;
    end: bigint;
}
export type Instant = number;
export type Micros = number;
export type Token = bigint;
export type Nonce = bigint;
export interface LockRequest {
    lock: string;
    request: Request;
}
export type Request = 
{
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
export type NodeRequest = {
    kind: "lock";
    nonce: Nonce;
    term: Micros;
    guess: Token;
} | {
    kind: "raise";
    nonce: Nonce;
    token: Token;
} | {
    kind: "renew";
    nonce: Nonce;
    term: Micros;
} | {
    kind: "release";
    nonce: Nonce;
};
export interface ListQuestion {
    stored?: string | undefined;
    now: Instant;
    request: ListRequest;
}
export interface EtcdQueue {
    body: Uint8Array;
    ranges: Array<Array<EtcdKey>>;
}
export interface RedisMember {
    node?: Nonce | undefined;
    quorum?: Nonce | undefined;
    size?: number | undefined;
}
export type Reply = 
{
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
export interface RedisAnswer {
    text?: string | undefined;
    items?: Array<string> | undefined;
    error?: string | undefined;
}
export interface FenceOffer {
    resource: string;
    token: Token;
}
export interface StaleToken {
    offered: Token;
    highest: Token;
}
export interface PageOffer {
    token: Token;
    range?: PageRange | undefined;
}
export interface Proclamation {
    lock: string;
    leader: Leading;
    value: string;
}
export interface Seniority {
    id: bigint;
    ageMs: number;
    reserves: boolean;
}
export interface HttpResponse {
    head: Uint8Array;
    body: Uint8Array;
}
export type Event = {
    kind: "acquired";
    token: Token;
    basis: Basis;
}
 | {
    kind: "atRisk";
} | {
    kind: "recovered";
    basis: Basis;
}
 | {
    kind: "stopping";
    until: Instant;
} | {
    kind: "lost";
    reason: LossReason;
} | {
    kind: "released";
    confirmed: boolean;
} | {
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
export type Input = 
{
    kind: "acquire";
    entropy: bigint;
    wait: Wait;
} | {
    kind: "release";
} | {
    kind: "cancel";
}
 | {
    kind: "reply";
    op: OpId;
    reply: Reply;
    asOf?: Instant | undefined;
} | {
    kind: "failed";
    op: OpId;
    failure: Failure;
}
 | {
    kind: "hint";
} | {
    kind: "sessionLost";
    nonce: Nonce;
}
 | {
    kind: "tick";
};
export type QuorumInput = {
    kind: "acquire";
    entropy: bigint;
    wait: Wait;
} | {
    kind: "release";
} | {
    kind: "cancel";
} | {
    kind: "reply";
    op: OpId;
    reply: NodeReply;
} | {
    kind: "failed";
    op: OpId;
    failure: Failure;
} | {
    kind: "hint";
} | {
    kind: "tick";
};
export type QuorumElectionInput = {
    kind: "quorum";
    input: QuorumInput;
} | {
    kind: "proclaim";
} | {
    kind: "observe";
} | {
    kind: "proclaimed";
    op: OpId;
} | {
    kind: "seen";
    op: OpId;
    leader?: Leading | undefined;
    remaining?: Micros | undefined;
};
export type ElectionInput = {
    kind: "lease";
    input: Input;
} | {
    kind: "proclaim";
} | {
    kind: "observe";
} | {
    kind: "proclaimed";
    op: OpId;
} | {
    kind: "seen";
    op: OpId;
    leader?: Leading | undefined;
    remaining?: Micros | undefined;
};
export type Output = {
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
export type QuorumOutput = {
    kind: "event";
    generation: number;
    event: Event;
} | {
    kind: "request";
    node: number;
    op: OpId;
    request: NodeRequest;
    respondBy: Instant;
} | {
    kind: "wait";
    until?: Instant | undefined;
};
export type QuorumElectionOutput = {
    kind: "quorum";
    output: QuorumOutput;
} | {
    kind: "proclaim";
    op: OpId;
    leader: Leading;
    respondBy: Instant;
} | {
    kind: "look";
    op: OpId;
    respondBy: Instant;
} | {
    kind: "leaderChanged";
    leader?: Leading | undefined;
};
export type ElectionOutput = {
    kind: "lease";
    output: Output;
} | {
    kind: "proclaim";
    op: OpId;
    leader: Leading;
    respondBy: Instant;
} | {
    kind: "look";
    op: OpId;
    respondBy: Instant;
} | {
    kind: "leaderChanged";
    leader?: Leading | undefined;
};
export interface SlotPlan {
    limit: number;
    arrival: Arrival;
    arrivalAfterLocalWait: Arrival;
    triesBeforeWaiting: boolean;
}
export type RecordFailure = "temporary" | "denied" | "permanent";
export type Waiting = "poll" | "pollAndWatch" | "queue" | "block";
export type Promised = 
{
    kind: "term";
    term: Micros;
}
 | {
    kind: "session";
}
 | {
    kind: "place";
};
export type Wait = {
    kind: "once";
} | {
    kind: "until";
    until: Instant;
} | {
    kind: "forever";
};
export type Periods = {
    kind: "every";
    length: Millis;
    offset: Millis;
} | {
    kind: "atLeast";
    interval: Millis;
} | {
    kind: "between";
    start: Millis;
    end: Millis;
};
export type Hold = {
    kind: "exclusive";
    turnstile?: Turnstile | undefined;
} | {
    kind: "shared";
    behindTurnstile: boolean;
};
export type Drift = number;
export interface Leading {
    nonce: Nonce;
    token: Token;
    edition: number;
}
export interface Config {
    term?: Micros | undefined;
    grace?: Micros | undefined;
    drift?: number | undefined;
    quantum?: Micros | undefined;
    margin?: Micros | undefined;
    attemptTimeout?: Micros | undefined;
    pollFloor?: Micros | undefined;
    pollCeiling?: Micros | undefined;
    waiting?: Waiting | undefined;
    assurance?: Assurance | undefined;
    retryRefusals?: boolean | undefined;
}
export interface LeaderRecord {
    leader: Leading;
    remaining?: Micros | undefined;
    value: Uint8Array;
}
export interface PageRange {
    first: bigint;
    last: bigint;
}
export interface SqlResponse {
    row?: Array<Uint8Array | undefined> | undefined;
    error?: string | undefined;
    notices: Array<Uint8Array>;
}
export interface FencedResponse {
    row: Array<string>;
    error?: string | undefined;
}
export interface FenceState {
    highest?: Token | undefined;
    lastWrite?: bigint | undefined;
}
export interface SharedFenceState {
    highest?: Token | undefined;
    at?: Token | undefined;
    written?: Token | undefined;
}
export interface OpId {
    instance: number;
    generation: number;
    sequence: number;
}
export interface WaitStart {
    lock: string;
    since: Instant;
    entropy: bigint;
    wait: Wait;
}
export interface AccessPlan {
    slots?: SlotPlan | undefined;
    hold?: Hold | undefined;
}
export type Access = {
    kind: "exclusive";
} | {
    kind: "shared";
} | {
    kind: "permit";
    limit: number;
    slotsOnly: boolean;
};
export interface PermitReply {
    reply: Reply;
    slot?: SlotGrant | undefined;
}
export type NodeReply = {
    kind: "locked";
    nonce: Nonce;
    term: Micros;
    accepted: boolean;
    counter?: Token | undefined;
} | {
    kind: "busy";
    retryAfter?: Micros | undefined;
    counter?: Token | undefined;
} | {
    kind: "raised";
} | {
    kind: "higher";
    counter: Token;
} | {
    kind: "renewed";
    term: Micros;
} | {
    kind: "gone";
} | {
    kind: "released";
};
export type ListOutcome = {
    kind: "joined";
    token: Token;
} | {
    kind: "listed";
    token: Token;
} | {
    kind: "full";
    retryAfter: Micros;
} | {
    kind: "renewed";
} | {
    kind: "removed";
} | {
    kind: "gone";
};
export type DetachStep = {
    kind: "pending";
} | {
    kind: "detached";
    grant: Detached;
} | {
    kind: "atRisk";
} | {
    kind: "notHeld";
};
export interface Scheduled {
    periods: Periods;
    due?: Millis | undefined;
    noRetry: boolean;
}
export interface SlotGrant {
    number: number;
    token: Token;
}
export interface Held {
    token: Token;
    basis: Basis;
}
export type Arrival = "waitBriefly" | "tryEach" | "inspectQueue";
export type ListRequest = {
    kind: "acquire";
    nonce: Nonce;
    term: Micros;
    nextToken: Token;
} | {
    kind: "renew";
    nonce: Nonce;
    term: Micros;
} | {
    kind: "release";
    nonce: Nonce;
};
export type WaiterEntry = {
    kind: "ordering";
} | {
    kind: "permitQueue";
} | {
    kind: "slot";
};
export type Basis = 
{
    kind: "term";
    until: Instant;
}
 | {
    kind: "session";
    lastOk: Instant;
};
export interface FencedProgress {
    stage: Stage;
    blockedAt?: number | undefined;
}
export type PeriodStep = {
    kind: "raise";
    seconds: bigint;
} | {
    kind: "run";
} | {
    kind: "done";
    until: bigint;
} | {
    kind: "otherRecord";
    until: bigint;
} | {
    kind: "recordAhead";
    until: bigint;
} | {
    kind: "recorded";
};
export type LimitStep = {
    kind: "wait";
    until?: Instant | undefined;
} | {
    kind: "warn";
} | {
    kind: "end";
};
export type Turnstile = "atFirstRefusal" | "whenReadersHold";
export interface RedisKeyspace {
    prefix: string;
    clock: boolean;
    cluster: boolean;
    quorum: boolean;
    client?: bigint | undefined;
}
export type Assurance = "term" | "session";
export type LossReason = "expired" | "gone" | "sessionLost" | "sessionUnknown" | "clockWentBack";
export type DenyReason = {
    kind: "inUse";
} | {
    kind: "busy";
} | {
    kind: "failed";
    failure: Failure;
} | {
    kind: "tooLate";
} | {
    kind: "cancelled";
} | {
    kind: "sessionLost";
} | {
    kind: "clockWentBack";
};
export type Failure = 
{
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
export interface PermitState {
    limit: number;
    first: number;
    holdsQueue: boolean;
    granted?: PermitReply | undefined;
}
export interface ListAnswer {
    outcome: ListOutcome;
    list?: string | undefined;
    expires?: Instant | undefined;
}
export interface Dialects {
    redis_read: {
        question: RedisRead;
        send: Array<string>;
        answer: RedisAnswer;
        result?: Token | undefined;
    };
}
export interface Dialects {
    postgres_read: {
        question: PostgresRead;
        send: SqlStatement;
        answer: SqlResponse;
        result?: Token | undefined;
    };
}
export interface Dialects {
    azure_fence: {
        question: PageOffer;
        send: Message;
        answer: Uint8Array;
        result?: StaleToken | undefined;
    };
}
export interface Dialects {
    etcd_settings: {
        question: undefined;
        send: Message;
        answer: Uint8Array;
        result: string;
    };
}
export interface Dialects {
    redis_settings: {
        question: undefined;
        send: Array<string>;
        answer: RedisAnswer;
        result: RedisSettings;
    };
}
export interface Dialects {
    postgres_settings: {
        question: undefined;
        send: SqlStatement;
        answer: SqlResponse;
        result: string;
    };
}
export interface Dialects {
    azure_settings: {
        question: boolean;
        send: Message;
        answer: Uint8Array;
        result: string;
    };
}
export interface Dialects {
    postgres_init: {
        question: undefined;
        send: SqlStatement;
        answer: SqlResponse;
        result: undefined;
    };
}
export interface Dialects {
    etcd_fence: {
        question: FenceOffer;
        send: Message;
        answer: Uint8Array;
        result?: Token | undefined;
    };
}
export interface Dialects {
    postgres_fence: {
        question: FenceOffer;
        send: SqlStatement;
        answer: SqlResponse;
        result?: Token | undefined;
    };
}
export interface Dialects {
    redis_member: {
        question: RedisCensus;
        send: Array<string>;
        answer: RedisAnswer;
        result: RedisMember;
    };
}
export interface Dialects {
    postgres_leader: {
        question: PostgresLeader;
        send: SqlStatement;
        answer: SqlResponse;
        result?: LeaderRecord | undefined;
    };
}
export interface Dialects {
    azure_proclaim: {
        question: Proclamation;
        send: Message;
        answer: HttpResponse;
        result: undefined;
    };
}
export interface Dialects {
    etcd_proclaim: {
        question: Proclamation;
        send: Message;
        answer: Uint8Array;
        result: undefined;
    };
}
export interface Dialects {
    redis_leader: {
        question: RedisLeader;
        send: Array<string>;
        answer: RedisAnswer;
        result?: LeaderRecord | undefined;
    };
}
export interface Dialects {
    azure_look: {
        question: string;
        send: Message;
        answer: HttpResponse;
        result?: LeaderRecord | undefined;
    };
}
export interface Dialects {
    etcd_look: {
        question: string;
        send: Message;
        answer: Uint8Array;
        result?: LeaderRecord | undefined;
    };
}
export interface Dialects {
    azure_taken: {
        question: string;
        send: Message;
        answer: Uint8Array;
        result: boolean;
    };
}
export interface Dialects {
    etcd_taken: {
        question: string;
        send: Message;
        answer: Uint8Array;
        result: boolean;
    };
}
export interface Dialects {
    postgres_taken: {
        question: string;
        send: SqlStatement;
        answer: SqlResponse;
        result: boolean;
    };
}
export interface Dialects {
    redis_taken: {
        question: RedisName;
        send: Array<string>;
        answer: RedisAnswer;
        result: boolean;
    };
}
export interface Dialects {
    postgres_shared: {
        question: string;
        send: SqlStatement;
        answer: SqlResponse;
        result: boolean;
    };
}
export interface Dialects {
    redis_shared: {
        question: RedisName;
        send: Array<string>;
        answer: RedisAnswer;
        result: boolean;
    };
}
export interface Dialects {
    azure_blob: {
        question: LockRequest;
        send: Message;
        answer: Uint8Array;
        result: Reply;
    };
}
export interface Dialects {
    etcd_gateway: {
        question: LockRequest;
        send: Message;
        answer: Uint8Array;
        result: Reply;
    };
}
export interface Dialects {
    postgres_lock: {
        question: PostgresLock;
        send: SqlStatement;
        answer: SqlResponse;
        result: Reply;
    };
}
export interface Dialects {
    redis_lock: {
        question: RedisLock;
        send: Array<string>;
        answer: RedisAnswer;
        result: Reply;
    };
}
export interface Dialects {
    redis_node: {
        question: RedisNode;
        send: Array<string>;
        answer: RedisAnswer;
        result: NodeReply;
    };
}
export interface Dialects {
    etcd_reader: {
        question: LockRequest;
        send: Message;
        answer: EtcdQueue;
        result: Reply;
    };
}
export interface Dialects {
    postgres_reader: {
        question: LockRequest;
        send: SqlStatement;
        answer: SqlResponse;
        result: Reply;
    };
}
export interface Dialects {
    redis_reader: {
        question: RedisLock;
        send: Array<string>;
        answer: RedisAnswer;
        result: Reply;
    };
}
export interface Dialects {
    postgres_permit: {
        question: PostgresPermit;
        send: SqlStatement;
        answer: SqlResponse;
        result: PermitReply;
    };
}
export interface Dialects {
    redis_permit: {
        question: RedisPermit;
        send: Array<string>;
        answer: RedisAnswer;
        result: PermitReply;
    };
}
export interface Dialects {
    redis_fence: {
        question: RedisOffer;
        send: Array<string>;
        answer: RedisAnswer;
        result?: Token | undefined;
    };
}
export interface Dialects {
    fenced_attempt: {
        question: FencedQuestion;
        send: FencedMessage;
        answer: FencedResponse;
        result: FencedOutcome;
    };
}
export interface EtcdKey {
    key: Uint8Array;
    value: Uint8Array;
    created: bigint;
    modified: bigint;
    lease: bigint;
}
export interface FencedQuestion {
    claims: Array<FenceOffer>;
    progress: FencedProgress;
    remaining: Micros;
    idleTimeout?: Micros | undefined;
    enclosing: Array<number>;
}
export interface PostgresLeader {
    lock: string;
    leader?: Leading | undefined;
    value: string;
}
export interface PostgresLock {
    lock: string;
    request: Request;
    seniority?: Seniority | undefined;
}
export interface PostgresPermit {
    lock: string;
    request: Request;
    permit: PermitState;
}
export interface PostgresRead {
    resource: string;
    token: Token;
    install: boolean;
}
export interface RedisCensus {
    keyspace: RedisKeyspace;
    change?: RedisMember | undefined;
}
export interface RedisLeader {
    keyspace: RedisKeyspace;
    name: string;
    leader?: Leading | undefined;
}
export interface RedisLock {
    keyspace: RedisKeyspace;
    name: string;
    request: Request;
    seniority?: Seniority | undefined;
}
export interface RedisName {
    keyspace: RedisKeyspace;
    name: string;
}
export interface RedisNode {
    keyspace: RedisKeyspace;
    name: string;
    node: Nonce;
    request: NodeRequest;
}
export interface RedisOffer {
    keyspace: RedisKeyspace;
    name: string;
    token: Token;
    key?: string | undefined;
}
export interface RedisPermit {
    keyspace: RedisKeyspace;
    name: string;
    request: Request;
    permit: PermitState;
}
export interface RedisRead {
    keyspace: RedisKeyspace;
    name: string;
    token: Token;
    install: boolean;
    key?: string | undefined;
}
export interface RedisSettings {
    concerns: string;
    cluster: boolean;
}
export interface SqlStatement {
    text: string;
    values: Array<SqlValue>;
}
export interface WaiterTiming {
    term: Micros;
    grace: Micros;
    attemptTimeout: Micros;
}
export type FencedMessage = {
    kind: "statement";
    text: string;
    values: Array<string>;
} | {
    kind: "block";
    transaction: number;
};
export type FencedOutcome = {
    kind: "commit";
} | {
    kind: "commitAndContinue";
    progress: FencedProgress;
} | {
    kind: "rollBackAndContinue";
    progress: FencedProgress;
} | {
    kind: "stale";
    offered: Token;
    highest: Token;
} | {
    kind: "timeout";
    claim: number;
    message: string;
} | {
    kind: "misuse";
    message: string;
} | {
    kind: "notCommitted";
    message: string;
} | {
    kind: "notInitialised";
    message: string;
} | {
    kind: "clientError";
};
export type SqlValue = string | Uint8Array;
export type Stage = {
    kind: "probe";
} | {
    kind: "install";
} | {
    kind: "work";
} | {
    kind: "workAfterInstall";
};
export interface FoundGrant {
    token?: Token | undefined;
    remaining?: Micros | undefined;
    record?: Uint8Array | undefined;
}
export type AdminStatement = {
    kind: "locks";
    from: string;
} | {
    kind: "readers";
    from: string;
    to: string;
} | {
    kind: "holders";
    from: string;
    to: string;
} | {
    kind: "recordHolder";
    key: string;
    token: Token;
    record: string;
} | {
    kind: "deleteHolders";
    key: string;
    first: Token;
    last: Token;
} | {
    kind: "break";
    key: string;
    token: Token;
    shared: boolean;
};
export interface PostgresSight {
    token: Token;
    remaining: Micros;
    shared: boolean;
}
export interface RedisStatus {
    shared: boolean;
    waiting: boolean;
    foreignKey?: Uint8Array | undefined;
    grants: Array<FoundGrant>;
}
export interface Dialects {
    redis_admin_break: {
        question: RedisOffer;
        send: Array<string>;
        answer: RedisAnswer;
        result: boolean;
    };
}
export interface Dialects {
    postgres_admin_inspect: {
        question: string;
        send: SqlStatement;
        answer: SqlResponse;
        result?: PostgresSight | undefined;
    };
}
export interface Dialects {
    redis_admin_status: {
        question: RedisName;
        send: Array<string>;
        answer: RedisAnswer;
        result: RedisStatus;
    };
}
export interface Dialects {
    postgres_admin: {
        question: AdminStatement;
        send: SqlStatement;
        answer: SqlResponse;
        result: undefined;
    };
}
export interface Dialects {
    redis_admin_record: {
        question: RedisRecord;
        send: Array<string>;
        answer: RedisAnswer;
        result: boolean;
    };
}
export interface RedisRecord {
    keyspace: RedisKeyspace;
    name: string;
    nonce: Nonce;
    record?: string | undefined;
}
export interface StoredRecord {
    version: string;
    document: Uint8Array;
    age: Micros;
}
export interface RecordMessage {
    id: string;
    key: string;
    document?: string | undefined;
    version?: string | undefined;
}
export interface RecordLock {
    lock: string;
    request: Request;
    known?: StoredRecord | undefined;
}
export interface Dialects {
    record_fence: {
        question: FenceOffer;
        send: RecordMessage;
        answer?: StoredRecord | undefined;
        result?: Token | undefined;
    };
}
export interface Dialects {
    record_proclaim: {
        question: Proclamation;
        send: RecordMessage;
        answer?: StoredRecord | undefined;
        result: undefined;
    };
}
export interface Dialects {
    record_look: {
        question: string;
        send: RecordMessage;
        answer?: StoredRecord | undefined;
        result?: LeaderRecord | undefined;
    };
}
export interface Dialects {
    record_taken: {
        question: string;
        send: RecordMessage;
        answer?: StoredRecord | undefined;
        result: boolean;
    };
}
export interface Dialects {
    record_lock: {
        question: RecordLock;
        send: RecordMessage;
        answer?: StoredRecord | undefined;
        result: Reply;
    };
}
export type PageChange = {
    kind: "record";
    nonce: Nonce;
    token: Token;
    record: string;
} | {
    kind: "publish";
    nonce: Nonce;
    token: Token;
    edition: number;
    value: string;
} | {
    kind: "erase";
    nonce: Nonce;
} | {
    kind: "takeOver";
    nonce: Nonce;
    token: Token;
    to: Nonce;
    ttl: Micros;
};
export interface Dialects {
    redis_holds: {
        question: RedisGrant;
        send: Array<string>;
        answer: RedisAnswer;
        result: string;
    };
}
export interface Dialects {
    redis_page: {
        question: RedisPage;
        send: Array<string>;
        answer: RedisAnswer;
        result: string;
    };
}
export interface Dialects {
    postgres_page: {
        question: PostgresPage;
        send: SqlStatement;
        answer: SqlResponse;
        result: undefined;
    };
}
export interface Dialects {
    postgres_page_read: {
        question: Array<string>;
        send: SqlStatement;
        answer: SqlResponse;
        result: undefined;
    };
}
export interface Dialects {
    postgres_holds: {
        question: PostgresGrant;
        send: SqlStatement;
        answer: SqlResponse;
        result: boolean;
    };
}
export interface PostgresGrant {
    name: string;
    nonce: Nonce;
    token: Token;
}
export interface PostgresPage {
    name: string;
    change: PageChange;
}
export interface RedisGrant {
    keyspace: RedisKeyspace;
    name: string;
    nonce: Nonce;
    token: Token;
}
export interface RedisPage {
    keyspace: RedisKeyspace;
    name: string;
    change?: PageChange | undefined;
}
export interface ExplorationOptions {
    replay?: string | undefined;
    maxSchedules?: number | undefined;
    timeout?: Micros | undefined;
    blockedAfter?: Micros | undefined;
    canAsk: boolean;
}
export type Ending = {
    kind: "returned";
} | {
    kind: "leaseLost";
} | {
    kind: "refused";
} | {
    kind: "failed";
};
export type ExplorationAction = {
    kind: "setup";
} | {
    kind: "start";
    isRival: boolean;
} | {
    kind: "resume";
    isRival: boolean;
} | {
    kind: "expire";
} | {
    kind: "revealLoss";
} | {
    kind: "wait";
    time: Micros;
} | {
    kind: "askIfBlocked";
} | {
    kind: "check";
} | {
    kind: "pass";
    schedules: number;
    blocked: number;
} | {
    kind: "fail";
    message: string;
    replay?: string | undefined;
};
export type SideEvent = {
    kind: "granted";
    name: string;
    token: Token;
} | {
    kind: "released";
    name: string;
    token: Token;
} | {
    kind: "busy";
} | {
    kind: "ended";
    ending: Ending;
    text: string;
};
export interface RedisTicket {
    keyspace: RedisKeyspace;
    name: string;
    grant: Detached;
    ttl?: Micros | undefined;
}
export interface ScopeComparison {
    accepted: boolean;
    elsewhere: boolean;
    ours: string;
    theirs: string;
}
export interface TicketScope {
    kind: string;
    database: string;
    namespace: string;
    address: string;
}
export interface Dialects {
    postgres_ticket: {
        question: PostgresTicket;
        send: SqlStatement;
        answer: SqlResponse;
        result?: Micros | undefined;
    };
}
export interface Dialects {
    redis_ticket: {
        question: RedisTicket;
        send: Array<string>;
        answer: RedisAnswer;
        result?: Micros | undefined;
    };
}
export interface Dialects {
    postgres_ticket_scope: {
        question: string;
        send: SqlStatement;
        answer: SqlResponse;
        result: TicketScope;
    };
}
export interface PostgresTicket {
    name: string;
    grant: Detached;
    ttl?: Micros | undefined;
}
export interface TicketContents {
    name: string;
    scope: TicketScope;
    grant: Detached;
}
