// Compiled, never run: a library's declarations can name every type that it infers.
import { LockManager, type Store, etcd, postgres, redis } from "tenure";
import { d1 } from "tenure/cloudflare";
import type { Election } from "tenure/election";
import * as Redis from "tenure/redis";

export const locks = new LockManager(redis("redis://localhost"));
export const small = new Redis.LockManager(Redis.redis("redis://localhost"));
export const election = new Redis.Election(Redis.redis("redis://localhost"), "scheduler");
export const leader: Redis.Leader | null = await election.leader();
export const sameClass: Election = election;
export const lease = await locks.acquire("nightly");
export const stores = { postgres: postgres(null!), d1: d1(null!) };

declare module "tenure" {
  interface LockManager {
    extra?: string;
  }
}

// What starts as a built-in store takes any other.
declare const custom: Store;
export let chosen = etcd("http://localhost:2379");
chosen = custom;
[redis("redis://localhost")].push(custom);
