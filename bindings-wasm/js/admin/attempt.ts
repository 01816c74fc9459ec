// What is known about a scheduled job's last run (adapters/store/src/job_attempt.rs).
import { decodeRecord } from "../base/holder-text.js";
import type { Token } from "../base/vocabulary.js";

/** One run of a scheduled job that was due, as its process has recorded it. Nothing verifies it. */
export interface JobAttempt {
  /** It is `running` only while its token holds the lock, and `interrupted` if its end was not recorded. */
  state: "running" | "succeeded" | "failed" | "stopped" | "interrupted";
  token: Token;
  host: string;
  pid: number;
  label?: string;
  started: Date;
  ended?: Date;
}

/** `stored` is a token, a space and a record. An attempt without an end is `running`. @internal */
export function decodeAttempt(stored: string): JobAttempt | undefined {
  const [, token, record = ""] = /^(\d{1,19}) (\S+)$/.exec(stored) ?? [];
  const { host, pid, label, since } = decodeRecord(record);
  if (!token || host === undefined || pid === undefined || !since) return undefined;
  const begun = { token: BigInt(token), host, pid, ...(label !== undefined && { label }), started: since };

  const fields = new URLSearchParams(record);
  const state = fields.get("state");
  const ended = fields.get("ended") ?? "";
  if (state === null) return { state: "running", ...begun };
  const isKnown = state === "succeeded" || state === "failed" || state === "stopped";
  return isKnown && /^\d{1,15}$/.test(ended) ? { state, ...begun, ended: new Date(Number(ended)) } : undefined;
}
