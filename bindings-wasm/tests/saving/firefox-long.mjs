// The editing guide in Firefox. `cargo xtask long firefox` runs it.
import { describe } from "node:test";

import { guideCases } from "./cases.mjs";
import { open } from "./firefox.mjs";

describe("the editing guide in Firefox", { concurrency: 2 }, () => guideCases(open, "firefox"));
