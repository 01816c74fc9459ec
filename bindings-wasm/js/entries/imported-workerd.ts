// Workers may not compile WebAssembly at run time, so their bundler supplies the module.
import { provide } from "../module.js";
import compiled from "../tenure.wasm";

provide(() => compiled, true);
