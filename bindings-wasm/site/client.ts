// A client that makes deposits under the lock. It runs the package's own state machine.
import { Lease } from "tenure";
import type { Event, Input, NodeReply, NodeRequest, OpId, Reply, Request } from "tenure";
import { Quorum } from "tenure/quorum";

import type { Database } from "./database.js";
import type { Server } from "./server.js";
import { SECOND } from "./timeline.js";
import type { Span, Timeline } from "./timeline.js";

const CONFIG = { term: 10 * SECOND, attemptTimeout: 1.5 * SECOND, pollFloor: 2.5 * SECOND, pollCeiling: 3 * SECOND };
/** The time from reading the balance to writing it, and from there to the next read. */
const WORK = 1.6 * SECOND;
const REST = 1.8 * SECOND;
/** How long a run goes on after a freeze, so that it has the late write and the other client's next one. */
const AFTERMATH = 5 * SECOND;

export class Client {
  readonly #machine: Lease | Quorum;
  #timer = 0;
  #frozenUntil = 0;
  #replies = 0;
  #trusts: Span | undefined;

  constructor(
    readonly timeline: Timeline,
    readonly name: "A" | "B",
    readonly servers: Server[],
    readonly database: Database,
  ) {
    this.#machine = servers.length === 3 ? new Quorum(3, CONFIG) : new Lease(CONFIG);
    const entropy = BigInt(name.charCodeAt(0)) << 64n;
    const start = name === "A" ? 0.5 : timeline.settings.startB;
    this.#at(start * SECOND, () => this.#handle({ kind: "acquire", entropy, wait: { kind: "forever" } }));
  }

  /** Schedules a task, which waits while the client is frozen. */
  #at(time: number, task: () => void): void {
    this.timeline.at(time, () => (this.#frozenUntil > this.timeline.now ? this.#at(this.#frozenUntil, task) : task()));
  }

  #handle(input: Input | { kind: "reply"; op: OpId; reply: Reply | NodeReply }): void {
    // A server replies in the vocabulary of the machine that asked.
    this.#machine.handle(this.timeline.now, input as never);
    for (;;) {
      const output = this.#machine.poll();
      if (output.kind === "event") this.#onEvent(output.event);
      else if (output.kind === "request") this.#request(output.op, output.request, "node" in output ? output.node : 0);
      else {
        const timer = ++this.#timer;
        const until = output.until ?? Infinity;
        if (until < Infinity) this.#at(until, () => timer === this.#timer && this.#handle({ kind: "tick" }));
        return;
      }
    }
  }

  #request(op: OpId, request: Request | NodeRequest, node: number): void {
    const { timeline, name: client } = this;
    const { cut, cutAt, lost, forgets } = timeline.settings;
    const server = this.servers[node];
    // A majority is enough, so each client can do without one of three servers.
    if (!server || (forgets && node === (client === "A" ? 2 : 0))) return;
    const isCut = (): boolean =>
      client === "A" && timeline.now >= cutAt * SECOND && timeline.now < (cutAt + cut) * SECOND;
    if (isCut())
      timeline.explain(
        "A is cut off from the store",
        "Its renewals no longer arrive. It can still reach the database.",
      );
    const asks = request.kind === "acquire" || request.kind === "lock";
    const label = node === 1 ? "" : asks ? "lock?" : request.kind;
    const kind = asks ? "lock" : "routine";
    timeline.send({ from: client, to: server.name, client, kind, label, lost: isCut() }, () => {
      const reply = server.execute(request, client);
      if (!reply) return;
      const dropped = lost && client === "A" && this.#replies++ === 0;
      const text =
        reply.kind === "granted" ? `token ${reply.token}` : reply.kind === "busy" && node !== 1 ? "busy" : "";
      timeline.send({ from: server.name, to: client, client, kind, label: text, lost: dropped || isCut() }, () => {
        this.#explainReply(reply);
        this.#at(timeline.now, () => this.#handle({ kind: "reply", op, reply }));
      });
      if (dropped) timeline.explain("The reply is lost", "The store has granted the lock, but A does not know that.");
    });
  }

  #explainReply(reply: Reply | NodeReply): void {
    const { timeline, name } = this;
    if (reply.kind === "renewed") {
      timeline.explain(
        "The holder renews its lease",
        `A lock is only lent for 10 seconds, so that a crashed holder cannot keep it forever. That is a lease. Tenure renews ${name}'s in the background.`,
      );
    } else if (reply.kind === "busy" && !timeline.settings.forgets) {
      timeline.explain(
        `${name} has to wait`,
        `${name} asks for the lock. The store says that it is taken, so ${name} will ask again.`,
      );
    }
  }

  #onEvent(event: Event): void {
    const { timeline, name } = this;
    if (event.kind === "acquired") {
      const { token } = event;
      const installs = timeline.settings.fence && timeline.settings.install;
      timeline.newestToken = token;
      this.#trusts = timeline.begin(name, name);
      timeline.explain(
        `${name} gets the lock, with token ${token}`,
        name === "A"
          ? "Every grant comes with a number that is higher than any before it: the fencing token."
          : token === 1n
            ? "B has a majority too, and the same token as A. Two clients now hold the lock."
            : `The higher token marks B as the newer holder.${installs ? " B registers it with the database on its first read." : ""}`,
      );
      this.#read(token, installs);
    } else if (event.kind === "lost" && this.#trusts) {
      this.#trusts.to = timeline.now;
    }
  }

  #read(token: bigint, installs: boolean): void {
    const { timeline, database, name: client } = this;
    if (!this.#machine.held(timeline.now)) return;
    timeline.send(
      { from: client, to: "Database", client, kind: "read", label: installs ? `read #${token}` : "read" },
      () => {
        if (installs) database.install(token);
        const read = database.balance;
        timeline.send({ from: "Database", to: client, client, kind: "read", label: "" }, () =>
          this.#at(timeline.now + WORK, () => this.#write(token, read)),
        );
      },
    );
  }

  #write(token: bigint, read: number): void {
    const { timeline, database, name: client } = this;
    if (!this.#machine.held(timeline.now)) return;
    const { pause, pauseAt } = timeline.settings;
    if (client === "A" && pause > 0 && this.#frozenUntil === 0 && timeline.now >= pauseAt * SECOND) {
      this.#frozenUntil = timeline.begin(client, "frozen").to = timeline.now + pause * SECOND;
      timeline.end = Math.max(timeline.end, this.#frozenUntil + AFTERMATH);
      timeline.explain(
        "A freezes",
        `A has read the balance ${read} and checked that its lease is valid. Just before it writes, the whole process stops for ${pause} seconds, renewals included.`,
      );
    }
    const amount = client === "A" ? 10 : 100;
    this.#at(timeline.now, () => {
      const label = `write ${read + amount} #${token}`;
      timeline.send({ from: client, to: "Database", client, kind: "write", label }, () =>
        database.write({ client, token, read, amount }),
      );
      this.#at(timeline.now + REST, () => this.#read(token, false));
    });
  }
}
