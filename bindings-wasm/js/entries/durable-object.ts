import "../generated/modules/lease.js";
import "../generated/modules/readers.js";

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/machine.js";
export { DurableObjectFence } from "../stores/durable-object/fence.js";
export { LockObject } from "../stores/durable-object/object.js";
export type { ObjectState, ObjectStorage } from "../stores/durable-object/object.js";
export { durableObject } from "../stores/durable-object/store.js";
export type { ObjectNamespace } from "../stores/durable-object/store.js";
