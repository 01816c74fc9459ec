// The store that one side gets.
import { type Answered, afterAnswer, answeredAtOnce } from "../base/answered.js";
import type { SideEvent } from "../generated/types.js";
import { type Closable, closable } from "../base/lifetime.js";
import type { Call, Store } from "../base/store.js";
import type { Nonce, Reply, Token } from "../base/vocabulary.js";
import { backendOf, revealLoss } from "./lose.js";

/** Gets the name of a granted lock. The side learns of the grant once this has resolved. @internal */
export type OnGrant = (name: string) => Promise<void>;

interface Lease {
  readonly call: Call;
  readonly token: Token;
  hasExpired: boolean;
}

/** A view of the run's memory store that reports the side's grants, and hides their expiry from it. @internal */
export class SideStore {
  readonly store: Store & Closable;
  readonly #memory: Store;
  readonly #report: (event: SideEvent) => void;
  readonly #onGrant: OnGrant | undefined;
  readonly #leases = new Map<Nonce, Lease>();

  constructor(memory: Store, report: (event: SideEvent) => void, onGrant?: OnGrant) {
    this.#memory = memory;
    this.#report = report;
    this.#onGrant = onGrant;

    const viewOf = (inner: Store): Store => ({ ...inner, ask: (call) => this.#ask(inner, call) });
    const sharing = { ...memory.sharing, readers: viewOf(memory.sharing!.readers) };
    this.store = closable({ ...viewOf(memory), sharing });
  }

  /** Frees the side's locks without telling it. */
  expire(): void {
    for (const [nonce, lease] of this.#leases) {
      lease.hasExpired = true;
      backendOf(this.#memory).lock(lease.call.lock).release(nonce);
    }
  }

  revealLoss(): void {
    for (const { call, hasExpired } of Array.from(this.#leases.values())) {
      if (hasExpired) revealLoss(call);
    }
  }

  /** Frees what the side has not released, and stops its renewals. */
  close(): void {
    this.expire();
    void this.store.close();
  }

  #ask(inner: Store, call: Call): Answered<Reply> {
    const pretended = this.#pretendedReply(call);
    const asked = pretended ? answeredAtOnce(pretended) : inner.ask(call);

    const observed = afterAnswer(asked, (reply) => {
      this.#observe(call, reply);
      return reply;
    });

    const onGrant = this.#onGrant;
    if (!onGrant) return observed;
    return observed.then(async (reply) => {
      if (reply.kind === "granted") await onGrant(call.lock);
      return reply;
    });
  }

  /** Returns the reply that an expired lease would have got if it had not expired. */
  #pretendedReply({ request }: Call): Reply | undefined {
    if (!this.#leases.get(request.nonce)?.hasExpired) return undefined;
    if (request.kind === "renew") return { kind: "renewed", term: request.term };
    return request.kind === "release" ? { kind: "released" } : undefined;
  }

  #observe(call: Call, reply: Reply): void {
    const { lock: name, request } = call;
    const known = this.#leases.get(request.nonce);

    if (reply.kind === "granted" && !known) {
      this.#leases.set(request.nonce, { call, token: reply.token, hasExpired: false });
      this.#report({ kind: "granted", name, token: reply.token });
    } else if (reply.kind === "busy") {
      this.#report({ kind: "busy" });
    } else if (request.kind === "release" && known) {
      this.#leases.delete(request.nonce);
      this.#report({ kind: "released", name, token: known.token });
    }
  }
}
