import "../generated/modules/tenure.js";
export * from "../slim.js";
