import "../generated/modules/lease.js";
import "../generated/modules/azure.js";

export * from "../common.js";
export type { CampaignOptions, Leader, Leadership } from "../election/election.js";
export { Election } from "../election/with-modules/azure.js";
export { azureBlob } from "../stores/azure-blob.js";
export { PageBlobFence } from "../stores/page-blob-fence.js";
export type { HttpOptions } from "../stores/post.js";
