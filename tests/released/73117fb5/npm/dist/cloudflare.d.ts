export { D1Fence, d1 } from "./stores/record/d1.js";
export type { D1Binding, D1Statement } from "./stores/record/d1.js";
export { R2Fence, r2 } from "./stores/record/r2.js";
export type { R2Binding, R2Options } from "./stores/record/r2.js";
