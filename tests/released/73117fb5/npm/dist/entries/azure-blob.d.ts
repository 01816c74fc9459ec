import "../generated/modules/lease.js";
import "../generated/modules/azure.js";
export * from "../common.js";
export { azureBlob } from "../stores/azure-blob.js";
export { PageBlobFence } from "../stores/page-blob-fence.js";
export type { HttpOptions } from "../stores/post.js";
