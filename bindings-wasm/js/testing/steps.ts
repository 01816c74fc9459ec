// Turns the statements of a fenced call into steps of the timeline, and into points if there is a `database`.
import type { Client } from "../fenced/clients.js";
import type { Observer } from "../fenced/observer.js";
import type { FenceOffer, Stage } from "../generated/types.js";
import type { Database } from "./database.js";
import { beingSent, textBefore } from "./own-statement.js";
import type { Side } from "./side.js";

/** What the transactions of one call share. */
interface Context {
  readonly side: Side;
  readonly claims: readonly FenceOffer[];
  /** Adds a point at one of Tenure's statements. */
  point(label: string): Promise<void>;
}

/** One fenced call of a side. @internal */
export class ObservedCall implements Observer {
  readonly #context: Context;
  readonly #database: Database | undefined;
  #queue: object | undefined;
  #state: "starting" | "queued" | "inTurn" | "ended" = "starting";

  constructor(side: Side, claims: readonly FenceOffer[], database: Database | undefined) {
    // Until the hooks have seen a call, the work may be using another client, and a point would hide that.
    const point = async (label: string) => {
      if (database?.hasSeenFencedCall) await side.reach(label, { isOwn: true });
    };
    this.#context = { side, claims, point };
    this.#database = database;
  }

  /** Returns whether it is behind a call of the other side, in their process's queue. */
  waitsFor(other: ObservedCall): boolean {
    const { side } = this.#context;
    const isWaiting = this.#state === "queued" && side.isRunning;
    return isWaiting && other.#state === "inTurn" && other.#queue === this.#queue && other.#context.side !== side;
  }

  async starting(queue: object, stage: Stage): Promise<void> {
    const { claims, point } = this.#context;
    await point(`before it ${taskOf(stage, claims)}`);
    for (const { resource } of claims) await this.#database?.useFence(resource);

    this.#queue = queue;
    this.#state = "queued";
  }

  watch(client: Client, stage: Stage): Client {
    this.#state = "inTurn";
    const transaction = new ObservedTransaction(this.#context, client, stage);
    return {
      ...client,
      // Without an opening, each statement is sent by itself, and keeps its points and their numbers in replays.
      transaction: (work) => transaction.run(work),
      query: (handle, text, values) => transaction.query(handle, text, values),
    };
  }

  ended(): void {
    this.#state = "ended";
  }
}

class ObservedTransaction {
  readonly #context: Context;
  readonly #client: Client;
  readonly #isInstall: boolean;
  readonly #task: string;
  /** How many of the claims the fences have admitted. */
  #admitted = 0;
  /** What the commit that is due will have done. */
  #commitStep: string | undefined;

  constructor(context: Context, client: Client, stage: Stage) {
    this.#context = context;
    this.#client = client;
    this.#isInstall = stage.kind === "install";
    this.#task = taskOf(stage, context.claims);
  }

  async run(work: (handle: unknown) => Promise<void>): Promise<void> {
    const step = this.#isInstall ? this.#task : "commits";
    let hasWorkSucceeded = false;

    const observedWork = async (handle: unknown) => {
      await beingSent.run(undefined, work, handle);
      hasWorkSucceeded = true;
      this.#commitStep = step;
    };
    const relabel = (label: string) => this.#relabelBoundary(label);
    // Some clients send nothing until their result is awaited.
    await beingSent.run({ relabel }, async () => await this.#client.transaction(observedWork));

    if (hasWorkSucceeded) {
      this.#committed();
      await this.#context.point(`after it ${step}`);
    }
  }

  async query(handle: unknown, text: string, values: string[]): Promise<unknown> {
    const { claims, point } = this.#context;
    const locksFence = text.includes("INSERT INTO tenure_");
    const limitsWait = !locksFence && text.includes("tenure.own_lock_timeout");
    const endsBlock = !this.#isInstall && this.#admitted === claims.length;

    let description = `a statement of the transaction that ${this.#task}`;
    if (locksFence) description = `the statement that ${this.#task}`;
    if (endsBlock) description = "the statement that ends the block";

    const relabel = (label: string) => textBefore(/\w+/.exec(text)![0], label)?.concat(description);

    if (endsBlock) await point("before the commit");
    const result = await beingSent.run(
      { relabel, limitsWait },
      async () => await this.#client.query(handle, text, values),
    );
    if (locksFence) {
      await point(`after ${description}`);
      this.#judge(result);
    }
    return result;
  }

  /** Reports what the result of a statement that has locked a fence means. */
  #judge(result: any): void {
    const { side, claims } = this.#context;
    const cells = Object.values((result?.rows ?? result)?.[0] ?? {}).map(String);
    const [highest] = cells;
    if (!highest || !/^\d+$/.test(highest)) return;

    const { token } = claims[this.#admitted]!;
    if (BigInt(highest) > token) side.reportStep("is rejected");
    if (BigInt(highest) === token && !cells.includes("busy")) this.#admitted++;
    if (!this.#isInstall && this.#admitted === claims.length) side.reportStep("is admitted");
  }

  /** Relabels a checkpoint that the test's own hook has at a statement that begins or ends the transaction. */
  #relabelBoundary(label: string): string | undefined {
    const beforeCommit = textBefore("COMMIT", label);
    if (beforeCommit !== undefined && /\bafter\b/i.test(beforeCommit)) this.#committed();

    return (
      beforeCommit?.concat(this.#isInstall ? `the commit that ${this.#task}` : "the commit") ??
      textBefore("BEGIN", label)?.concat(`the start of the transaction that ${this.#task}`) ??
      textBefore("ROLLBACK", label)?.concat("the rollback")
    );
  }

  #committed(): void {
    if (this.#commitStep) this.#context.side.reportStep(this.#commitStep);
    this.#commitStep = undefined;
  }
}

/** Returns what a transaction does with the tokens, such as "installs token 2". */
function taskOf({ kind }: Stage, claims: readonly FenceOffer[]): string {
  const tokens = claims.map(({ token }) => token).join(", ");
  return `${kind === "install" ? "installs" : "checks"} ${claims.length === 1 ? "token" : "tokens"} ${tokens}`;
}
