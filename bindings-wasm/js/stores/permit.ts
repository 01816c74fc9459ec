// A store as the lease of one permit uses it. The rules are the core's: see src/permit.rs.
import { derivedName } from "../wasm/access.js";
import { askDirectly } from "./direct-request.js";
import type { PermitReply, PermitState } from "../generated/types.js";
import { wasm } from "../wasm/module.js";
import { type Call, type PermitStore, type Store, onAbort } from "../base/store.js";
import type { Nonce } from "../base/vocabulary.js";
import type { Waiters } from "./waiters.js";

/** What a store needs for permits in one request. */
export interface PermitBackend extends Pick<Store, "waiting" | "quantum" | "renewers"> {
  readonly waiters: Waiters | undefined;
  /** Returns the message that announces a lock's release. */
  payload(lock: string): string;
  /** Called after a `watch`, for a store whose releases announce themselves only if they are asked to. */
  mark?(call: Call): Promise<void> | undefined;
  /** Executes an `acquire`, `renew` or `release`. */
  send(call: Call, permit: PermitState): Promise<PermitReply>;
}

export function openPermit(backend: PermitBackend, name: string, limit: number, first: number): PermitStore {
  const { waiters, payload, mark, send, ...profile } = backend;
  /** The first grant for each nonce. */
  const grants = new Map<Nonce, PermitReply>();
  let holdsQueue = false;
  let hint: (() => void) | undefined;
  /** The renewal that found a part of the permit gone. */
  let broken: Call | undefined;

  const state = (nonce: Nonce) => ({ limit, first, holdsQueue, granted: grants.get(nonce) });
  const slotName = (number: number) => derivedName(name, { kind: "slot", number });
  const slotNames = () => Array.from({ length: limit }, (_, number) => slotName(number));

  /** Only one caller waits for each limit, so it is woken like a reader, whoever else is. */
  function watch(call: Call): void {
    if (!waiters) return;
    const others = [derivedName(name, { kind: "turnstile" }), derivedName(name, { kind: "queue", limit })];
    for (const lock of [name, ...others, ...slotNames()]) onAbort(call, waiters.add(payload(lock), call.hint, true));
    waiters.listen();
  }

  return {
    ...profile,
    slotNames,
    async ask(call) {
      const { kind, nonce } = call.request;
      ({ hint } = call);
      if (kind === "watch") {
        watch(call);
        if (mark) await mark(call);
        return { kind: "watching" };
      }
      if (kind === "acquire") waiters?.listen();
      const answer = await send(call, state(nonce));
      if (kind === "renew" && answer.reply.kind === "gone") broken = call;
      if (answer.reply.kind !== "granted") return answer.reply;
      if (!grants.has(nonce)) grants.set(nonce, answer);
      return wasm().permit_reply(state(nonce), answer);
    },
    holdQueue() {
      holdsQueue = true;
      hint?.();
    },
    slotOf(token) {
      const [nonce, { slot }] = [...grants].findLast(([, { reply }]) => "token" in reply && reply.token === token)!;
      return { ...slot!, name: slotName(slot!.number), nonce: wasm().permit_slot_nonce(nonce) };
    },
    async releaseRemains() {
      if (!broken) return;
      const request = { kind: "release", nonce: broken.request.nonce } as const;
      broken = undefined;
      const release = (signal: AbortSignal) => send({ lock: name, request, signal, hint() {} }, state(request.nonce));
      // If it fails, the rest expires.
      await askDirectly(release).catch(() => {});
    },
  };
}
