// Runs the dialect's operations on one Redis server or cluster, after checking its settings.
import type { ChurningSet } from "../../base/churning.js";
import { whenAborted } from "../../base/abort.js";
import { entropy } from "../../runtime/entropy.js";
import { StoreError } from "../../base/errors.js";
import { isInstance } from "../../base/realms.js";
import type { Leaders, Renewer } from "../../base/store.js";
import type { Micros, Request } from "../../base/vocabulary.js";
import type { Dialects, RedisKeyspace } from "../../generated/types.js";
import { wasm } from "../../wasm/module.js";
import type { Batcher } from "../batcher.js";
import { firstMessage, run, toSight } from "../converse.js";
import { kindOf, naming, networkError, permanent, withServerError } from "../failures.js";
import { isReleaseInPage } from "../keepalive.js";
import { OptionalQueries } from "../optional-queries.js";
import { SelfCheck, type Warn, checkFailed } from "../self-check.js";
import { SendWindow } from "../send-window.js";
import { hasTimedOut } from "../timeouts.js";
import { type Listener, Waiters } from "../waiters.js";
import { type Batched, redisBatcher } from "./batches.js";
import { Channels } from "./channels.js";
import type { Choices } from "./choices.js";
import { garbledError } from "./garbled.js";
import { LastCommands, usualReply } from "./last-commands.js";
import { Restarts } from "./restarts.js";
import type { RedisFindings, SharedCheck } from "./shared-check.js";
import {
  type Answer,
  type Command,
  type Connection,
  type Location,
  type Timeout,
  type Transport,
  type Verb,
  reconnectedError,
} from "./transport.js";

type Operation =
  | `redis_admin_${"status" | "record" | "break" | "attempt"}`
  | "redis_attempt"
  | "redis_lock"
  | "redis_reserve"
  | "redis_reader"
  | "redis_permit"
  | "redis_taken"
  | "redis_shared"
  | "redis_read"
  | "redis_node"
  | "redis_member"
  | "redis_holds"
  | "redis_page"
  | "redis_leader"
  | "redis_fence"
  | "redis_ticket";
type Question<Name extends Operation> = Omit<Dialects[Name]["question"], "keyspace"> & { name: string };

interface RunOptions {
  /** Whether the server must pass the self-check first. That must never delay a renewal or a release. */
  checked: boolean;
  /** Set if the request may start a lease, to the TTL that it asks for. It must be `checked`. */
  ttl?: Micros | undefined;
  /** Replaces the command's last argument, so that a large value need not pass through the module. */
  value?: string | Uint8Array | undefined;
  /** Sees each answer, and returns what the dialect gets in its place. */
  filter?: (answer: Answer) => Answer;
  /** The caller's own, if it has the operation's module: the store may be from the package's other build. */
  converse?: typeof run;
}

/** An operation that is being run. */
interface Job<Name extends Operation> {
  operation: Name;
  question: Question<Name>;
  timeout: Timeout;
  options: RunOptions;
  /** How often it has moved to another connection. */
  redirections: number;
}

interface ServerOptions {
  choices: Choices;
  /** Replaces `choices` before the first check, if they depend on the URL of a pool. */
  chooseLater?: (() => Promise<Choices>) | undefined;
  /** Whether the server is a node of a RedLock. */
  quorum: boolean;
  /** Whether its options can be written in its URL. */
  hasRedisUrl?: boolean;
  warn: Warn;
  sharedCheck?: SharedCheck | undefined;
}

/** How long the other nodes of a cluster have once one is checked, so that one that is down blocks no lock. In ms. */
const NODE_TIMEOUT = 2_000;

const MAX_REDIRECTIONS = 3;

const KINDS = {
  authentication: /^(NOAUTH|WRONGPASS|DENIED)|without any password configured/,
  permission: /^NOPERM|TENURETIME |ACL failure|user executing the script/,
  overloaded: /^(OOM|BUSY) |max number of clients/,
  unreachable: /^(LOADING|CLUSTERDOWN|MASTERDOWN|MOVED|ASK|TRYAGAIN|NOREPLICAS|MISCONF)|READONLY /,
  invalid_address: /DB index|SELECT is not allowed/,
};

/** Returns how to run a machine's request. Only one that may start a lease waits for the checks. */
export function optionsFor(request: Request): RunOptions {
  const mayStartLease = request.kind === "acquire" || request.kind === "enqueue" || request.kind === "claim";
  return { checked: mayStartLease, ttl: mayStartLease ? request.term : undefined };
}

export class RedisServer {
  readonly keyspace: RedisKeyspace;
  /** `undefined` if the transport cannot subscribe. */
  readonly waiters: Waiters | undefined;
  /** The server's random ID, if its check revealed it. */
  runId: string | undefined;
  readonly #transport: Transport;
  readonly #warn: Warn;
  readonly #check: SelfCheck;
  readonly #sharedCheck: SharedCheck | undefined;
  readonly #queries: OptionalQueries;
  readonly #lastCommands: LastCommands;
  readonly #restarts: Restarts;
  readonly #sendWindow = new SendWindow("Redis");
  readonly #findings = new WeakMap<Connection, RedisFindings>();
  readonly #batchers = new WeakMap<Connection, Batcher<Question<"redis_lock">, Batched>>();
  readonly #hasRedisUrl: boolean;
  #chooseLater: ServerOptions["chooseLater"];
  #allowsEviction: boolean;
  #isClosed = false;

  constructor(transport: Transport, options: ServerOptions) {
    const { choices, quorum, warn, sharedCheck } = options;
    const client = choices.isFair ? 0n : undefined;
    this.keyspace = { prefix: choices.prefix, clock: hasClockTokens(choices, quorum), quorum, cluster: false, client };
    this.#allowsEviction = choices.allowsEviction;
    this.#chooseLater = options.chooseLater;
    this.#hasRedisUrl = options.hasRedisUrl ?? false;

    this.#transport = transport;
    this.#lastCommands = new LastCommands(this.keyspace);
    this.#restarts = new Restarts(transport, (...check) => this.#checkRestart(...check), warn);
    this.#warn = warn;
    this.#check = new SelfCheck(warn, transport.connectTimeout);
    this.#sharedCheck = sharedCheck;
    this.#queries = new OptionalQueries(transport.silence);
    this.waiters =
      transport.listen && new Waiters((listener) => this.#subscribe(listener), warn, transport.connectTimeout);
    transport.open?.();
  }

  get renewers(): ChurningSet<Renewer> | undefined {
    return this.#transport.renewers;
  }

  get keyPrefix(): string {
    return this.#transport.keyPrefix ?? "";
  }

  get connectTimeout(): number {
    return this.#transport.connectTimeout;
  }

  get location(): Location {
    return this.#transport.location?.() ?? {};
  }

  run<Name extends Operation>(
    operation: Name,
    question: Question<Name>,
    timeout: Timeout,
    options: RunOptions,
  ): Promise<Dialects[Name]["result"]> {
    const send = () =>
      this.#run({ operation, question, timeout, options, redirections: 0 }).catch((error: unknown) => {
        this.#sharedCheck?.expire();
        if (!hasTimedOut(timeout.signal)) throw error;
        this.waiters?.resubscribe();
        if (this.#transport.timeoutWarning) this.#warn(this.#transport.timeoutWarning);
        throw error;
      });
    // In a cluster, the requests for one silent node would take all the room.
    return this.keyspace.cluster ? send() : this.#sendWindow.run(timeout, send);
  }

  /** Passes a request to a connection that is fit for it. */
  async #run<Name extends Operation>(job: Job<Name>): Promise<Dialects[Name]["result"]> {
    const { operation, question, timeout, options, redirections } = job;
    const { checked, ttl } = options;
    const connecting = this.#connect(question.name, timeout);
    const connection = "then" in connecting ? await connecting : connecting;
    if (this.#mayHaveRestarted(connection)) this.#restarts.using(connection, timeout);
    if (checked && !connection.refusal && !this.#check.hasPassed(connection)) {
      await this.#ensure(connection, question.name, timeout).catch((error: unknown) => {
        // A replaced connection is retired, so its replacement is checked next.
        if (!connection.isReplaced || timeout.signal.aborted) throw error;
      });
      // A proxy may close the connection when it gets a query that it does not know.
      if (connection.retired && redirections < MAX_REDIRECTIONS) return this.#redirect(job);
    }
    if (ttl !== undefined) this.#refuseIfEvicting(connection);
    if (ttl !== undefined && this.#mayHaveRestarted(connection)) {
      if (!this.#restarts.isChecked(connection)) await this.#restarts.ensure(connection, timeout);
      if (!this.#findings.get(connection)?.keepsEveryWrite) this.#restarts.holdBack(connection, ttl);
    }

    const exchange = (batched?: Batched) => this.#exchange(connection, job, batched);
    const batcher = operation === "redis_lock" ? this.#batchers.get(connection) : undefined;
    return await (batcher?.run(question as Question<"redis_lock">, timeout, exchange) ?? exchange());
  }

  #redirect<Name extends Operation>(job: Job<Name>): Promise<Dialects[Name]["result"]> {
    return this.#run({ ...job, redirections: job.redirections + 1 });
  }

  /** Sends a request's commands and reads their answers. With `batched`, the first has been answered. */
  async #exchange<Name extends Operation>(
    connection: Connection,
    job: Job<Name>,
    batched: Batched | undefined,
  ): Promise<Dialects[Name]["result"]> {
    const { operation, question, timeout } = job;
    const { ttl, value, filter, converse = run } = job.options;
    const request = operation === "redis_lock" ? (question as Question<"redis_lock">) : undefined;
    // A page that is closed cannot send a second request, so its release brings the script along.
    const withScript = !batched && isReleaseInPage(timeout);
    const repeated = batched?.command ?? (withScript ? undefined : request && this.#lastCommands.get(request));
    // It takes as many microtasks as `send`, so that replies are judged in the order in which they arrived.
    const repeat = async (command: Command) => await connection.send(command, timeout);
    let last: Answer | undefined = withScript
      ? { error: "NOSCRIPT" }
      : (batched ?? (repeated && (await repeat(repeated))));
    let sent = repeated;
    const send = async (command: Command) => {
      sent = command;
      if (value !== undefined) command[command.length - 1] = value;
      if (request && !last) this.#lastCommands.set(request, command);
      last = await connection.send(command, timeout);
      return filter ? filter(last) : last;
    };
    let result: Dialects[Name]["result"];
    try {
      const usual = repeated && (usualReply(request!.request, last!) as Dialects[Name]["result"] | undefined);
      // A usual reply is awaited too, or it would be accepted before an earlier reply is found to be garbled.
      result = await (usual ?? converse(operation, this.#inKeyspace(question), send, last));
      if (connection.isGarbled) throw garbledError();
    } catch (error) {
      if (sent && isGarbled(error, last)) connection.garbled?.(sent);
      // Not even a refusal shows that this request was not executed.
      if (last && connection.isGarbled) throw garbledError();
      if (!last?.error?.startsWith("MOVED ") || connection.nodes) throw withKeys(this.#explained(error, last), sent);
      if (!this.#transport.moved) {
        throw permanent("invalid_address", "the server is a node of a cluster: pass a cluster client, or its URL");
      }
      if (job.redirections === MAX_REDIRECTIONS) throw this.#explained(error, last);
      this.#transport.moved(question.name, last.error);
      return this.#redirect(job);
    }

    if (!last?.repeated) return result;
    // The client may have sent it again to a server that has restarted. A retry is checked, and gets the same grant.
    if (ttl !== undefined && this.#mayHaveRestarted(connection)) throw reconnectedError();
    // A second copy of a release finds the lease gone, which is no sign of a loss.
    const isRelease = (question as { request?: { kind: string } }).request?.kind === "release";
    if (!isRelease) return result;
    const reply = { kind: "released" };
    return (operation === "redis_permit" ? { reply } : reply) as typeof result;
  }

  /** Returns a connection to each server that may have keys. */
  async nodes(timeout: Timeout): Promise<Connection[]> {
    const connection = await this.#connect("", timeout);
    if (!connection.refusal) await this.#ensure(connection, "list", timeout);
    if (connection.nodes) return connection.nodes();
    if (!this.keyspace.cluster) return [await this.#connect("", timeout)];
    throw permanent("other", "to list the locks of a cluster, pass a cluster client of ioredis or node-redis");
  }

  /** Returns the key of a lock, which is also the payload of its wake-ups. */
  lockKey(name: string): string {
    if (!this.keyspace.prefix) return name;
    return this.#firstCommand("redis_lock", { name, request: { kind: "release", nonce: 0n } })?.[3] ?? name;
  }

  fenceKey(name: string): string {
    return this.#firstCommand("redis_fence", { name, token: 1n, key: undefined })![3]!;
  }

  leaders(): Leaders {
    const checked = true;
    return {
      proclaim: async (name, leader, value, signal) => {
        await this.run("redis_leader", { name, leader }, { signal }, { checked, value });
      },
      look: async (name, signal) => toSight(await this.run("redis_leader", { name }, { signal }, { checked })),
    };
  }

  close(): void {
    this.#isClosed = true;
    this.waiters?.close();
    this.#transport.close?.();
  }

  #connect(name: string, timeout: Timeout): Connection | Promise<Connection> {
    if (this.#isClosed) throw permanent("other", "the store was closed");
    const connection = this.#transport.connect(name, timeout);
    return "then" in connection ? this.#check.connecting(connection, timeout.signal) : connection;
  }

  /** Returns whether the restart check applies. */
  #mayHaveRestarted(connection: Connection): boolean {
    const { cluster, quorum } = this.keyspace;
    return Boolean(this.#transport.hasFixedServer) && !cluster && !quorum && !connection.refusal;
  }

  async #checkRestart(connection: Connection, knew: string | undefined, timeout: Timeout): Promise<string | undefined> {
    let sent: Command | undefined;
    let last: Answer | undefined;
    const send = async (command: Command) => {
      sent = command;
      last = await connection.send(command, timeout);
      return last;
    };

    try {
      const hasRun = await run("redis_restart", { keyspace: this.keyspace, knew }, send);
      return hasRun ? last!.text : undefined;
    } catch (error) {
      if (sent && isGarbled(error, last)) connection.garbled?.(sent);
      throw this.#explained(error, last);
    }
  }

  #refuseIfEvicting(connection: Connection): void {
    const refusal = this.#findings.get(connection)?.refusalOfAcquires;
    if (!refusal) return;

    // An operator may change the policy next.
    this.#check.forget(connection);
    const option = `pass \`allowEviction: true\` to ${this.keyspace.quorum ? "redlock" : "redis"}()`;
    const message = this.#hasRedisUrl ? refusal : refusal.replace("add allow_eviction=true", option);
    throw permanent("unsafe_settings", message);
  }

  #firstCommand<Name extends Operation>(operation: Name, question: Question<Name>): string[] | undefined {
    return firstMessage(operation, this.#inKeyspace(question));
  }

  #inKeyspace<Name extends Operation>(question: Question<Name>): Dialects[Name]["question"] {
    return { keyspace: this.keyspace, ...question } as Dialects[Name]["question"];
  }

  async #subscribe(listener: Listener): Promise<Channels | void> {
    const isFair = this.keyspace.client !== undefined;
    const { listeners } = this.#transport;
    // A queue skips a waiter whose subscription has ended, so that one is kept for as long as it works.
    if (!isFair) listeners?.add(listener);
    listener.signal.addEventListener("abort", () => listeners?.delete(listener));

    // A queue's notification is the waiter's nonce and its token.
    const message = (payload: string) => listener.message(isFair ? payload.slice(0, 32) : payload);
    const subscriber = await this.#transport.listen!({ ...listener, message });
    listener.signal.throwIfAborted();

    const channelOf = (key: string): string => wasm().redis_channel(this.keyspace, key);
    const send = async (verb: Verb, channel: string) => {
      const answer = await subscriber(verb, channel);
      if (answer.error === undefined) return;
      const failure = { kind: "refused", permanent: /^(NOPERM|ERR unknown)/.test(answer.error) } as const;
      throw this.#explained(new StoreError(failure, `${verb.toUpperCase()} was refused`), answer);
    };
    if (isFair) return send("subscribe", channelOf(""));
    return new Channels({ channelOf, send, timeout: this.connectTimeout }, listener);
  }

  async #ensure(connection: Connection, name: string, timeout: Timeout): Promise<void> {
    const { nodes } = connection;
    const find = async (signal: AbortSignal) => {
      if (nodes) return this.#readCluster(nodes(), signal);

      const read = () =>
        this.#read((query) =>
          this.keyspace.quorum ? sendQuery(connection, query, signal) : this.#query(connection, name, query, signal),
        );
      const findings = await (this.#sharedCheck?.run(read) ?? read());
      this.keyspace.cluster ||= findings.cluster;
      return findings;
    };
    const check = async (signal: AbortSignal) => {
      if (this.#chooseLater) await this.#applyLateChoices(this.#chooseLater);
      const findings = await find(signal);
      this.#findings.set(connection, findings);
      this.#restarts.saw(connection, this.runId);
      if (findings.isSingleServer) this.#startBatches(connection);
      return findings;
    };
    try {
      await this.#check.ensure(timeout.signal, check, connection, connection.connectTime);
      // The check may have revealed a cluster, which has other keys.
      this.#lastCommands.clear();
    } catch (error) {
      // If only this request has run out of time, the check continues, and a later attempt uses the connection.
      if (!timeout.signal.aborted) connection.rejected?.();
      throw error;
    }
  }

  /** A fair queue has scripts of its own. A REST gateway, which does not pipeline, may hide several shards. */
  #startBatches(connection: Connection): void {
    if (this.keyspace.client !== undefined || !connection.garbled || this.#batchers.has(connection)) return;
    const commandOf = (question: Question<"redis_lock">) =>
      this.#lastCommands.get(question) ?? this.#buildCommand(question);
    this.#batchers.set(connection, redisBatcher(connection, this.keyspace, commandOf, this.explain.bind(this)));
  }

  #buildCommand(question: Question<"redis_lock">): Command | undefined {
    const command = this.#firstCommand("redis_lock", question);
    if (command) this.#lastCommands.set(question, command);
    return command;
  }

  async #applyLateChoices(choose: () => Promise<Choices>): Promise<void> {
    const choices = await choose().catch((error: unknown) => {
      if (error instanceof TypeError) throw permanent("invalid_address", error.message);
      throw networkError("Redis", error, false, this.#transport.secrets);
    });
    this.keyspace.clock = hasClockTokens(choices, this.keyspace.quorum);
    this.#allowsEviction = choices.allowsEviction;
    this.#chooseLater = undefined;
  }

  /** Returns `undefined` if a gateway does not support the query. */
  #query(connection: Connection, name: string, query: string[], signal: AbortSignal): Promise<Answer | undefined> {
    const used: Connection[] = [];
    const send = async (signal: AbortSignal) => {
      const current = connection.retired ? await this.#connect(name, { signal }) : connection;
      used.push(current);
      return sendQuery(current, query, signal);
    };
    const probe = (signal: AbortSignal) =>
      this.run("redis_lock", { name, request: { kind: "release", nonce: entropy() } }, { signal }, { checked: false });
    return this.#queries.ask(query[0]!, signal, send, probe, () => used.some(({ isReplaced }) => isReplaced));
  }

  /** After a query that is not supported, the remaining settings count as hidden. */
  async #read(send: (query: string[]) => Promise<Answer | undefined>): Promise<RedisFindings> {
    let last: Answer | undefined;
    let limited = false;
    let isComplete = true;
    const settings = await run("redis_settings", this.#allowsEviction, async (query) => {
      last = limited ? undefined : await send(query);
      if (!limited && !last) isComplete = false;
      if (query[0] === "INFO") this.runId = /^run_id:(\w+)/m.exec(last?.text ?? "")?.[1];
      // A gateway that passes on only the first line of INFO cannot read the arrays that answer the other queries.
      limited = !last || /^# \w+$/.test(last.text ?? "");
      return limited ? {} : last!;
    }).catch((error: unknown) => Promise.reject(this.#explained(error, last)));
    if (settings.cluster && this.keyspace.quorum) {
      throw permanent("unsafe_settings", "a RedLock needs independent servers, but this one is a node of a cluster");
    }
    return { ...settings, isComplete };
  }

  /** Replicas count, because they may take over. */
  async #readCluster(nodes: Connection[], timeout: AbortSignal): Promise<RedisFindings> {
    this.keyspace.cluster = true;
    const stragglers = new AbortController();
    const giveUp = () => stragglers.abort();
    whenAborted(timeout, giveUp);
    const checks = nodes.map((node) => this.#read((query) => sendQuery(node, query, stragglers.signal)));
    Promise.any(checks).then(() => whenAborted(AbortSignal.timeout(NODE_TIMEOUT), giveUp), giveUp);
    const results = await Promise.allSettled(checks);
    const [first] = results;
    if (first?.status === "rejected" && results.every(({ status }) => status === "rejected")) throw first.reason;
    const lines = results.map((result) =>
      result.status === "fulfilled"
        ? result.value.concerns
        : `wa node of the cluster could not be checked: ${(result.reason as Error).message}`,
    );
    const found = results.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
    return {
      concerns: lines.join("\n"),
      refusalOfAcquires: found.find((one) => one.refusalOfAcquires)?.refusalOfAcquires,
      keepsEveryWrite: false,
      cluster: true,
      isSingleServer: false,
      isComplete: found.length === nodes.length,
    };
  }

  /** Adds the server's error, if `answer` is one. */
  explain(error: StoreError, answer: Answer): unknown {
    return this.#explained(error, answer);
  }

  #explained(error: unknown, answer: Answer | undefined): unknown {
    const line = answer?.error;
    if (line === undefined || (isInstance(error, Error) && error.cause)) return error;
    const code = /^(?:@user_script: \d+: -)?([A-Z]+)\b/.exec(line)?.[1];
    // The server repeats the arguments of an unknown command, which may be a password.
    const text = line.split(", with args beginning with")[0]!;
    return withServerError(error, { kind: kindOf(line, KINDS), code, text }, this.#transport.secrets);
  }
}

/** A RedLock has its own counters. It refuses `tokens=clock`, and ignores the default. */
function hasClockTokens({ tokens }: Choices, quorum: boolean): boolean {
  return quorum ? tokens === "clock" : tokens !== "counter";
}

/** Returns whether `error` is the dialect's own, for an `answer` that the script never returns. */
function isGarbled(error: unknown, answer: Answer | undefined): boolean {
  const isUnknown = error instanceof StoreError && error.failure.kind === "unknown";
  return isUnknown && !error.cause && answer !== undefined && answer.error === undefined;
}

/** Adds the keys of a script to a permission error, since the server may not say which it refused. */
function withKeys(error: unknown, script: Command | undefined): unknown {
  if (!script || !(error instanceof StoreError) || !/said.*key/.test(error.message)) return error;
  return naming(error, script.slice(3, 3 + Number(script[2])).map(String));
}

async function sendQuery(connection: Connection, query: string[], signal: AbortSignal): Promise<Answer> {
  const answer = await connection.send(query, { signal });
  if (answer.failedWith) throw checkFailed(answer.failedWith);
  return answer;
}
