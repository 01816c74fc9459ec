// Holders' records in PostgreSQL: see adapters/dialects/src/postgres/holder_blocks.rs.
import { askDirectly } from "../../direct-request.js";
import { wasm } from "../../module.js";
import type { HolderBackend } from "../holders.js";
import type { Database } from "./database.js";

/** @internal */
export function postgresHolders(database: Database): HolderBackend {
  return {
    async write(grants, record) {
      const query = wasm().postgres_holder_changes(grants.map((grant) => ({ ...grant, record })));
      await askDirectly((signal) => database.withoutProbe(query, [], { signal }));
    },
    async read(name, signal) {
      await database.withoutProbe(wasm().postgres_holder_read(true), [], { signal });
      const key = wasm().postgres_payload(name);
      const { rows } = await database.withoutProbe(wasm().postgres_holder_read(false), [key], { signal });
      return rows.map(Object.values);
    },
  };
}
