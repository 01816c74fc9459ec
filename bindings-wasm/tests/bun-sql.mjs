// Runs in Bun: passes its `SQL` to everything that takes a client, and prints each outcome. The argument is a server's URL.
import { argv } from "node:process";

import { SQL } from "bun";
import { drizzle } from "drizzle-orm/bun-sql";
import { LockManager, PostgresDocuments, PostgresFence, fenced, memory, postgres } from "tenure";
import { lockTransaction } from "tenure/transaction";

const sql = new SQL(argv[2]);
const locks = new LockManager(memory());
const nothing = () => {};

const clients = {
  SQL: { db: sql, inTransaction: (work) => sql.begin(work) },
  Drizzle: { db: drizzle(sql), inTransaction: (work) => drizzle(sql).transaction(work) },
};

const outcomes = {};
for (const [client, { db, inTransaction }] of Object.entries(clients)) {
  const uses = {
    store: () => postgres(db),
    documents: () => new PostgresDocuments(db, "documents", "body"),
    install: () => new PostgresFence("a").install(db, 1n),
    admit: () => inTransaction((transaction) => new PostgresFence("a").admit(transaction, 1n)),
    manager: () => locks.fenced("a", db, nothing),
    lease: () => locks.request("a", (lease) => lease.fenced(db, nothing)),
    token: () => fenced("a", 1n, db, nothing),
    lockTransaction: () => inTransaction((transaction) => lockTransaction(transaction, "a")),
  };
  for (const [name, use] of Object.entries(uses)) {
    outcomes[`${name} on ${client}`] = await Promise.try(use).then(() => "accepted", String);
  }
}

await sql.close();
console.log(JSON.stringify(outcomes));
