// Supplies the module that is embedded in the JavaScript. It is compiled when it is first needed.
import { base64 } from "../generated/wasm.js";
import { provide } from "../module.js";

provide(() => {
  const text = atob(base64);
  const bytes = new Uint8Array(text.length);
  for (let index = 0; index < text.length; index++) bytes[index] = text.charCodeAt(index);
  return new WebAssembly.Module(bytes);
}, true);
