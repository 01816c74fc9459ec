import "../generated/modules/server.js";

export { LeaseLostError, StoreError } from "../base/errors.js";
export { lockEndpoint } from "../server/endpoint.js";
export type { EndpointOptions, LockEndpoint } from "../server/endpoint.js";
export { serveLocks } from "../server/node.js";
export type { EndpointUser } from "../server/user.js";
