// Compiled, never run.
import { Election, type HttpStoreOptions, http } from "tenure/http";
import { memory } from "tenure/memory";
import { lockEndpoint, serveLocks } from "tenure/server";

const locks = lockEndpoint(memory(), { authorize: () => "alice", origins: ["https://app.invalid"] as const });
// @ts-expect-error: a `Request` goes to the endpoint itself.
await serveLocks(locks, new Request("/locks"), new Response());

const options: HttpStoreOptions = { credentials: "include" };
await new Election(http("https://api.invalid/locks", options), "doc").campaign("", { atMost: 60_000 }, () => {});
