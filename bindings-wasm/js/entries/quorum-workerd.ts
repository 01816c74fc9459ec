import "./imported-workerd.js";

export { Quorum } from "../quorum.js";
