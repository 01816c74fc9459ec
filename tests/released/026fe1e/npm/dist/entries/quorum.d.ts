import "./embedded.js";
export { Quorum } from "../quorum.js";
