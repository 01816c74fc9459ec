// Holders' records in PostgreSQL: see adapters/dialects/src/postgres/default_record.rs.
import { wasm } from "../../wasm/module.js";
import type { HolderBackend } from "../holders.js";
import type { Database } from "./database.js";

/** @internal */
export function postgresHolders(database: Database): HolderBackend {
  return {
    write(grants, record, signal) {
      const query = wasm().postgres_holder_changes(grants.map((grant) => ({ ...grant, record })));
      return database.withoutProbe(query, [], { signal });
    },
    async read(name, signal) {
      await database.withoutProbe(wasm().postgres_holder_read(true), [], { signal });
      const key = wasm().postgres_payload(name);
      const { rows } = await database.withoutProbe(wasm().postgres_holder_read(false), [key], { signal });
      return rows.map(Object.values);
    },
    writeAttempt: (name, token, record, signal) =>
      database.withoutProbe(wasm().postgres_attempt({ name, token, record }), [], { signal }),
  };
}
