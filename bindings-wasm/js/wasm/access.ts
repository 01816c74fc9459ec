// The core's plan for each way of holding a name, and the names that it derives.
import type { Access, AccessPlan, Role } from "../generated/types.js";
import { wasm } from "./module.js";
import type { Store } from "../base/store.js";

/** Returns the leases that `access` needs in `store`. A permit's limit must be in range. */
export function planAccess(store: Store, access: Access): AccessPlan {
  return wasm().plan_access(access, Boolean(store.sharing?.turnstile), store.waiting ?? "poll");
}

/** Returns the name of the lock or fence that has this `role` for `name`. */
export function derivedName(name: string, role: Role): string {
  return name + wasm().role_suffix(role);
}
