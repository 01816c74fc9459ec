//! The configuration of a lease as a C struct. In its names, a *term* is a TTL.

use core::time::Duration;

use tenure_assurance::*;
use tenure_core::{Assurance, Drift, LeaseConfig, Waiting};
use tenure_waiting::*;

use crate::{
    boundary::{OutParam, call},
    input::kinds,
    input::micros,
    tenure_result,
};

/// Stands for "no limit" or "no such instant".
pub const TENURE_NEVER: u64 = u64::MAX;

/// Add it to `assurance` with `|` to retry a renewal or a release after a permanent refusal. New
/// programs should: a login or a permission that worked for the grant is often missing only briefly.
pub const TENURE_RETRY_REFUSALS: u32 = 256;

/// The configuration of a lease. Call tenure_config_init() for the defaults, then change what you
/// need. Durations are in microseconds.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct tenure_config {
    /// The TTL to request, from 1 ms to 365 days. A holder that crashes is replaced after about
    /// this long. Default: 30 s.
    pub term: u64,
    /// How long before the deadline TENURE_EVENT_STOPPING is reported. Set it to the time your work
    /// needs to stop. The default, TENURE_NEVER, means a tenth of the TTL, limited to between 100
    /// ms and 5 s.
    pub grace: u64,
    /// The timeout for one request. The default, TENURE_NEVER, means a sixth of the TTL, at most 5
    /// s. A quorum waits half as long for each node, so set it to more than twice the slowest
    /// response time.
    pub attempt_timeout: u64,
    /// The shortest and the longest pause between attempts while another client holds the lock.
    /// Defaults: 20 ms and 1 s.
    pub poll_floor: u64,
    pub poll_ceiling: u64,
    /// The resolution of the store's clock. Default: 1 ms.
    pub quantum: u64,
    /// A safety margin subtracted from every TTL. It must cover the resolution of your own clock.
    /// Default: 1 ms.
    pub margin: u64,
    /// The largest difference between the rates of your clock and the store's, in parts per
    /// million. Default: 1000.
    pub drift: u32,
    /// A tenure_waiting. Default: TENURE_WAITING_POLL.
    pub waiting: u32,
    /// A tenure_assurance, optionally with TENURE_RETRY_REFUSALS. Default: TENURE_ASSURANCE_TERM.
    pub assurance: u32,
}

/// How a client waits for a lock that is held.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_waiting {
    /// Retry periodically.
    TENURE_WAITING_POLL = 1,
    /// Retry periodically, and also when the store reports a change.
    TENURE_WAITING_POLL_AND_WATCH = 2,
    /// Join the store's queue.
    TENURE_WAITING_QUEUE = 3,
    /// Send one request, which the store answers when the lock is free. Requires a session.
    TENURE_WAITING_BLOCK = 4,
}

/// What limits the lifetime of this store's leases.
#[repr(C)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum tenure_assurance {
    /// A TTL.
    TENURE_ASSURANCE_TERM = 1,
    /// A session, which guarantees no minimum duration.
    TENURE_ASSURANCE_SESSION = 2,
}

kinds!(tenure_waiting {
    TENURE_WAITING_POLL,
    TENURE_WAITING_POLL_AND_WATCH,
    TENURE_WAITING_QUEUE,
    TENURE_WAITING_BLOCK,
});
kinds!(tenure_assurance { TENURE_ASSURANCE_TERM, TENURE_ASSURANCE_SESSION });

/// Fills `config` with the defaults.
#[cfg(not(tenure_lock_only))]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn tenure_config_init(config: *mut tenure_config) -> tenure_result {
    call(|| {
        // SAFETY: the caller follows the pointer rules in tenure.h.
        unsafe { OutParam::at(config) }?.put(tenure_config::default());
        Ok(())
    })
}

impl Default for tenure_config {
    fn default() -> Self {
        let config = LeaseConfig::default();
        let (floor, ceiling) = config.poll_pause();
        Self {
            term: micros(config.ttl()),
            grace: TENURE_NEVER,
            attempt_timeout: TENURE_NEVER,
            poll_floor: micros(floor),
            poll_ceiling: micros(ceiling),
            quantum: 1_000,
            margin: 1_000,
            drift: config.drift().ppm(),
            waiting: TENURE_WAITING_POLL as u32,
            assurance: TENURE_ASSURANCE_TERM as u32,
        }
    }
}

impl TryFrom<tenure_config> for LeaseConfig {
    type Error = tenure_result;

    fn try_from(config: tenure_config) -> Result<Self, tenure_result> {
        let span = Duration::from_micros;
        let mut builder = Self::builder()
            .ttl(span(config.term))
            .poll_pause(span(config.poll_floor), span(config.poll_ceiling))
            .quantum(span(config.quantum))
            .margin(span(config.margin))
            .drift(Drift::from_ppm(config.drift))
            .waiting(match tenure_waiting::read(config.waiting)? {
                TENURE_WAITING_POLL => Waiting::Poll,
                TENURE_WAITING_POLL_AND_WATCH => Waiting::PollAndWatch,
                TENURE_WAITING_QUEUE => Waiting::Queue,
                TENURE_WAITING_BLOCK => Waiting::Block,
            })
            .retry_refusals(config.assurance & TENURE_RETRY_REFUSALS != 0)
            .assurance(match tenure_assurance::read(config.assurance & !TENURE_RETRY_REFUSALS)? {
                TENURE_ASSURANCE_TERM => Assurance::Term,
                TENURE_ASSURANCE_SESSION => Assurance::Session,
            });
        if config.grace != TENURE_NEVER {
            builder = builder.grace(span(config.grace));
        }
        if config.attempt_timeout != TENURE_NEVER {
            builder = builder.attempt_timeout(span(config.attempt_timeout));
        }
        Ok(builder.build()?)
    }
}
