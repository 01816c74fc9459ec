#![doc = include_str!("../README.md")]

mod address;
mod admin;
mod admin_future;
mod admission;
mod blocking_backend;
mod call;
mod clock;
mod credential_file;
mod default_records;
mod error;
mod error_kind;
mod excerpt;
mod fences;
mod file_text;
mod forward;
mod guarantees;
mod holder_info;
mod inspection;
mod job_attempt;
mod leaders;
mod name;
mod nodes;
mod notices;
mod permits;
mod prune;
mod renewals;
mod rotating;
mod secret;
mod secret_file;
mod store;
mod tickets;
mod unanswered;
mod url;
mod wait_progress;

pub use address::StoreAddress;
pub use admin::{Admin, BreakOutcome, Page};
pub use admin_future::AdminFuture;
#[doc(hidden)]
pub use admission::Admission;
#[doc(hidden)]
pub use blocking_backend::BlockingBackend;
pub use call::{Answer, Call};
pub use clock::{Clock, SystemClock};
pub use credential_file::{CredentialFile, expand_home};
#[doc(hidden)]
pub use default_records::{DefaultRecords, HolderRecord, RecordedGrant};
pub use error::{ConnectError, StoreError};
pub use error_kind::ErrorKind;
#[doc(hidden)]
pub use excerpt::Excerpt;
pub use fences::{Admitting, FenceError, Fences, Holder, period_fence, until_committed};
#[doc(hidden)]
pub use file_text::FileText;
pub use guarantees::{
    Failover, Fairness, Fencing, Finding, Guarantees, Requirements, Sharing, Tenancy, Unmet,
};
pub use holder_info::HolderInfo;
pub use inspection::{Grant, Inspection, LockStatus};
#[doc(hidden)]
pub use job_attempt::JobAttempts;
pub use job_attempt::{JobAttempt, JobState};
pub use leaders::{LeaderFuture, LeaderRecord, Leaders, Proclaiming};
pub use name::{EmptyName, LockName};
pub use nodes::{NodeCall, NodeFuture, Nodes};
pub use notices::Notices;
#[doc(hidden)]
pub use permits::{PermitFuture, Permits};
pub use prune::{Pruner, Pruning};
pub use renewals::{Renewal, Renewals, Renewing};
pub use rotating::Rotating;
pub use secret::Secret;
pub use store::{Executing, Inspecting, Profile, Store};
pub use tickets::{TicketScope, Tickets};
pub use unanswered::Unanswered;
#[doc(hidden)]
pub use url::TlsFile;
pub use url::{AtAfterSlash, Host, StoreUrl, TlsFiles, UrlError, UrlOptions};
#[doc(hidden)]
pub use wait_progress::{HolderUse, WaitEvent, WaitNeeds, WaitProgress};
