import "./embedded.js";

import { base64 } from "../generated/records-wasm.js";
import { compile } from "../module.js";
import { provideRecords } from "../stores/record/module.js";

provideRecords(() => compile(base64));

export * from "../cloudflare.js";
