#![doc = include_str!("../README.md")]
#![no_std]

mod access;
mod config;
mod election;
mod fence;
#[cfg(feature = "heapless")]
mod fence_map;
mod input;
mod lease;
mod micros;
mod nonce;
mod op;
mod output;
mod period;
mod permit;
mod quorum;
mod refusal;
mod reservation;
mod role;
mod shared_fence;
mod slow_link;
mod streak;
mod time;
mod time_limit;
mod token;
mod waiter;
mod warning_limit;

pub use access::{Access, AccessPlan, Arrival, Hold, SlotPlan, Turnstile};
pub use config::{Assurance, ConfigError, LeaseConfig, LeaseConfigBuilder, Waiting, WorstCase};
pub use election::{
    Election, ElectionInput, ElectionOutput, Leader, QuorumElection, QuorumElectionInput,
    QuorumElectionOutput,
};
pub use fence::{Fence, OutOfOrder, StaleToken, WriteRefused};
#[cfg(feature = "heapless")]
pub use fence_map::{FenceMap, FenceMapError};
pub use input::{Failure, Input, Promise, Reply, Wait};
pub use lease::{DetachError, Detached, Held, Lease};
pub use nonce::Nonce;
pub use op::OpId;
pub use output::{Basis, DenyReason, Event, LossReason, Output, RequestKind};
pub use period::{
    JobInput, JobProgress, PeriodCheck, PeriodStep, RecordFailure, Schedule, ScheduleError,
};
pub use permit::{PermitLease, PermitReply, PermitRequest, SlotGrant};
pub use quorum::{NodeReply, NodeRequest, Quorum, QuorumInput, QuorumOutput};
#[cfg(target_has_atomic = "ptr")]
#[doc(hidden)]
pub use refusal::{FastPoller, FastPollers};
#[doc(hidden)]
pub use refusal::{Refusal, Refusals};
#[doc(hidden)]
pub use reservation::{Reserver, Seniority};
pub use role::Role;
pub use shared_fence::{ReadNote, ReadToken, SharedFence};
#[doc(hidden)]
pub use slow_link::{SlowLink, TimedOut};
#[doc(hidden)]
pub use streak::Streak;
pub use time::{Drift, Instant};
pub use time_limit::{LimitTooShort, TimeLimit};
pub use token::{Token, TokenOutOfRange};
#[doc(hidden)]
pub use warning_limit::{WarningLimit, WarningVerdict};
