import type { ErrorReporter } from "./error-reporter.js";
import type { NestingCheck } from "./nesting.js";
import type { ManagerOptions } from "../base/options.js";
import type { Role } from "./role.js";
import type { Store } from "../base/store.js";
import type { TokenHistory } from "./token-history.js";
import type { Token } from "../base/vocabulary.js";

/** What the requests of one manager share. */
export interface Shared {
  readonly store: Store;
  readonly defaults: ManagerOptions;
  /** The requests that wait or hold, in the order in which they were made. */
  readonly requests: Set<Listed>;
  readonly tokens: TokenHistory;
  readonly errors: ErrorReporter;
  readonly nesting: NestingCheck;
}

/** What `query()` reads of a request. */
export interface Listed {
  readonly name: string;
  readonly role: Role;
  /** Set while it is held. */
  readonly token?: Token | undefined;
}
