import type { Store } from "../base/store.js";
import type { Backend } from "./backend.js";
import type { User } from "./user.js";

/** What the execution of one request uses. */
export interface Context {
  store: Store;
  backend: Backend;
  /** The application's hook, if it has one. */
  allowTakeOver: ((user: User, holder: User, name: string) => Promise<boolean>) | undefined;
  /** Passes an error to the application. */
  report: (error: unknown) => void;
  /** When the request arrived, by `performance.now()`. */
  arrived: number;
}
