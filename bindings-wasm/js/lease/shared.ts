import type { ChurningSet } from "../base/churning.js";
import type { ErrorReporter } from "./error-reporter.js";
import type { NestingCheck } from "./nesting.js";
import type { ManagerOptions } from "../base/options.js";
import type { PermitStore, Store } from "../base/store.js";
import type { TokenHistory } from "./token-history.js";
import type { Token } from "../base/vocabulary.js";

/** What the requests of one manager share. */
export interface Shared {
  readonly store: Store;
  readonly defaults: ManagerOptions;
  /** The requests that wait or hold, in the order in which they were made. */
  readonly requests: ChurningSet<Listed>;
  readonly tokens: TokenHistory;
  readonly errors: ErrorReporter;
  readonly nesting: NestingCheck;
}

/** What `query()` reads of a request. */
export interface Listed {
  readonly name: string;
  readonly role: ListedRole;
  /** Set while it is held. */
  readonly token?: Token | undefined;
}

/** What `query()` reads of a request's role. */
export interface ListedRole {
  readonly shared?: boolean;
  /**
   * Set for a permit that is one lease. It stays out of the manager's queue for the name, where it would hold back
   * readers while it waits for a slot. Its caller has another way after a permanent refusal, so that is not reported.
   */
  readonly permit?: PermitStore;
  /** Set for a writer's turnstile, which `query()` omits. */
  readonly hidden?: boolean;
}
