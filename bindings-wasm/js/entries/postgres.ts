import "../generated/modules/lease.js";
import "../generated/modules/postgres.js";

import { provideFenced } from "../lease/hook.js";
import { FENCED_METHODS } from "../fenced/methods.js";

provideFenced(FENCED_METHODS);

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/postgres.js";
export { CommitUnknownError, FenceTimeoutError } from "../fenced/errors.js";
export { fenced } from "../fenced/of-token.js";
export type { PostgresClient } from "../stores/postgres/database.js";
export { PostgresDocuments } from "../stores/postgres/documents.js";
export { PostgresFence } from "../stores/postgres/fence.js";
export type { PostgresJs } from "../stores/postgres/postgres-js.js";
export { postgres } from "../stores/postgres/store.js";
export type { PostgresStore } from "../stores/postgres/store.js";
