import "../generated/modules/tenure.js";
export { Quorum } from "../quorum.js";
