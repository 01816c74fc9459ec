import "../generated/modules/tenure.js";

export { Quorum } from "../wasm/quorum.js";
