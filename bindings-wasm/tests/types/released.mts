// Compiled, never run: code written against the types of release 0.1.0 still compiles.
import type * as Index from "tenure";
import type * as Election from "tenure/election";
import type * as Quorum from "tenure/quorum";
import type * as Slim from "tenure/slim";

import type * as Old from "../released/api.js";

type Fits<New extends Released, Released> = [New, Released];
type Holds<Claim extends true> = Claim;
/** Callers both create and read data, so it must fit both ways. No optional field may go either. */
type Same<New, Released> = [New, Released, keyof Released] extends [Released, New, keyof New] ? true : false;

type Main = Omit<typeof Old, "Election" | "HeldLease" | "Quorum">;

export type Values = [
  Fits<typeof Index, Main>,
  Fits<typeof Slim, Main>,
  Fits<typeof Election.Election, typeof Old.Election>,
  Fits<typeof Quorum.Quorum, typeof Old.Quorum>,
  Fits<Index.HeldLease, Old.HeldLease>,
  Fits<Election.Leadership, Old.Leadership>,
];

export type Data = [
  Holds<Same<Index.EndReason, Old.EndReason>>,
  Holds<Same<Index.TokenWentBack, Old.TokenWentBack>>,
  Holds<Same<Index.LeaseOptions, Old.LeaseOptions>>,
  Holds<Same<Index.LockOptions, Old.LockOptions>>,
  Holds<Same<Index.LockManagerSnapshot, Old.LockManagerSnapshot>>,
  Holds<Same<Index.LockInfo, Old.LockInfo>>,
  Holds<Same<Index.Call, Old.Call>>,
  Holds<Same<Index.Store, Old.Store>>,
  Holds<Same<Index.Instant, Old.Instant>>,
  Holds<Same<Index.Micros, Old.Micros>>,
  Holds<Same<Index.Token, Old.Token>>,
  Holds<Same<Index.Nonce, Old.Nonce>>,
  Holds<Same<Index.OpId, Old.OpId>>,
  Holds<Same<Index.Failure, Old.Failure>>,
  Holds<Same<Index.Promised, Old.Promised>>,
  Holds<Same<Index.Reply, Old.Reply>>,
  Holds<Same<Index.Request, Old.Request>>,
  Holds<Same<Index.Wait, Old.Wait>>,
  Holds<Same<Index.Input, Old.Input>>,
  Holds<Same<Index.Basis, Old.Basis>>,
  Holds<Same<Index.LossReason, Old.LossReason>>,
  Holds<Same<Index.DenyReason, Old.DenyReason>>,
  Holds<Same<Index.Event, Old.Event>>,
  Holds<Same<Index.Output, Old.Output>>,
  Holds<Same<Index.Held, Old.Held>>,
  Holds<Same<Index.NodeRequest, Old.NodeRequest>>,
  Holds<Same<Index.NodeReply, Old.NodeReply>>,
  Holds<Same<Index.QuorumInput, Old.QuorumInput>>,
  Holds<Same<Index.QuorumOutput, Old.QuorumOutput>>,
  Holds<Same<Index.Config, Old.Config>>,
  Holds<Same<Index.Settings, Old.Settings>>,
  Holds<Same<Index.Outcome, Old.Outcome>>,
  Holds<Same<Election.Leader, Old.Leader>>,
  Holds<Same<Election.CampaignOptions, Old.CampaignOptions>>,
  Holds<Same<Index.HttpOptions, Old.HttpOptions>>,
  Holds<Same<Index.RedisOptions, Old.RedisOptions>>,
];
