import "../generated/modules/lease.js";
import "../generated/modules/postgres.js";

import { fenced } from "../fenced/call.js";
import { provideFenced } from "../fenced/hook.js";

provideFenced(fenced);

export * from "../common.js";
export { CommitUnknownError, FenceTimeoutError } from "../fenced/errors.js";
export type { PostgresClient } from "../stores/postgres/database.js";
export { PostgresDocuments } from "../stores/postgres/documents.js";
export { PostgresFence } from "../stores/postgres/fence.js";
export type { PostgresJs } from "../stores/postgres/postgres-js.js";
export { postgres } from "../stores/postgres/store.js";
export type { PostgresStore } from "../stores/postgres/store.js";
