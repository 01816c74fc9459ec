// The Rust Worker's entry point.
import { fetch, initSync } from "./pkg/example_worker.js";
import module from "./pkg/example_worker_bg.wasm";

initSync({ module });

export default { fetch };
