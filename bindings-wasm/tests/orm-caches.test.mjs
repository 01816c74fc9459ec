// An ORM's cache never answers a read under the lock. The long suite has MikroORM 7 and TypeORM.
import assert from "node:assert/strict";
import { test } from "node:test";

import * as mikroOrm from "@mikro-orm/postgresql";
import { drizzle } from "drizzle-orm/node-postgres";
import { lockTransaction } from "tenure/transaction";

import { poolOf } from "./fenced/clients.mjs";
import { managerOf, never, url } from "./fenced/database.mjs";
import { describeMikroOrm } from "./mikro-orm-cases.mjs";
import { limit } from "./transaction-lock-cases.mjs";

describeMikroOrm("MikroORM 6", mikroOrm, { driverOptions: { log: { warn() {} } } });

test("Drizzle is refused only if it caches every query", limit, async (t) => {
  const pool = poolOf(url, 2);
  t.after(() => pool.end());
  const { locks } = managerOf(t);

  for (const [strategy, expected] of Object.entries({ all: /turn off Drizzle's global cache/, explicit: /^locked$/ })) {
    const cache = { strategy: () => strategy, get: never, put: never, onMutate() {} };
    const db = drizzle(pool, { cache });
    const locking = db.transaction((transaction) => lockTransaction(transaction, "cached").then(() => "locked"));
    assert.match(await locking.catch(String), expected);
    assert.match(await locks.fenced("cached", db, () => "locked").catch(String), expected);
  }
});
