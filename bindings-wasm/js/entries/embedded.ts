// Supplies the module that is embedded in the JavaScript. It is compiled when it is first needed.
import { base64 } from "../generated/wasm.js";
import { compile, provide } from "../module.js";

provide(() => compile(base64), true);
