// Decides a take-over. The store's atomic step compares the nonce, the token and the mark again.
import { DIRECT_TIMEOUT } from "../stores/direct-request.js";
import type { WireReply, WireRequest } from "../stores/http/wire.js";
import type { Context } from "./context.js";
import { grantId, storeNonce } from "./nonces.js";
import { readRecord } from "./record.js";
import { recordHolder } from "./recording.js";
import { Rejection } from "./rejection.js";
import type { User } from "./user.js";

type TakeOver = Extract<WireRequest, { kind: "takeOver" }>;

export async function takeOver(request: TakeOver, name: string, user: User, context: Context): Promise<WireReply> {
  const { backend, allowTakeOver } = context;
  if (!allowTakeOver) throw new Rejection("take_over_denied", "a take-over needs the endpoint's option allowTakeOver");
  const nonce = await storeNonce(user.id, name, request.nonce);
  // The old editor's release would end the new grant.
  if ((await grantId(nonce)) === request.grant) throw new Rejection("malformed", "a take-over needs a fresh nonce");

  const [held] = await backend.read([name], AbortSignal.timeout(DIRECT_TIMEOUT));
  if (!held?.grant) return { kind: "gone" };
  const [grant, ttl, record] = [held.grant, request.ttl, readRecord(held)];
  const [seen, from] = [BigInt(request.token), `${request.grant}.${request.token}`];
  // The first request may not have written its record.
  const isRepeat = grant.nonce === nonce && grant.token > seen && (!record || record.from === from);
  if (!isRepeat) {
    if (grant.token !== seen || (await grantId(grant.nonce)) !== request.grant) return { kind: "gone" };
    if (!record?.takeable) {
      throw new Rejection("not_takeable", "only a grant that an endpoint with allowTakeOver marked can be taken over");
    }
    if (!(await allowTakeOver(user, record.user, name))) {
      throw new Rejection("take_over_denied", "the application does not allow this take-over");
    }
  }

  // A repeat also goes to the store, because what was read may not be durable yet.
  const token = await backend.takeOver({ ...grant, token: seen }, nonce, ttl, AbortSignal.timeout(DIRECT_TIMEOUT));
  if (token === undefined) return { kind: "gone" };
  // Without a record, what looks like a repeat may name a grant of an endpoint without the hook.
  await recordHolder({ name, nonce, token }, { user, takeable: !isRepeat, from }, ttl, context);
  return { kind: "granted", token: `${token}`, ttl };
}
