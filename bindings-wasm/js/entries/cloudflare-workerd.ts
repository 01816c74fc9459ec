import "./imported-workerd.js";

import compiled from "../records.wasm";
import { provideRecords } from "../stores/record/module.js";

provideRecords(() => compiled);

export * from "../cloudflare.js";
