import "../generated/modules/tenure.js";
import "../generated/modules/records.js";
export * from "../cloudflare.js";
