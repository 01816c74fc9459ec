//! Checks that a `Lease` still works after any fuzzed inputs.

use tenure_core::{
    Assurance, Input, Instant, Lease, Output, Promise, Reply, RequestKind, Token, Wait,
};

use super::oracle::Oracle;

/// The most outputs that one phase of the recovery may take.
const MAX_POLLS: usize = 200;

/// Checks liveness after the fuzzed inputs: with a healthy store, the machine must close, acquire
/// the lock and close again. Skipped if the clock is close to overflow.
pub(super) fn check_recovery(lease: Lease, oracle: Oracle, now: Instant) {
    let headroom = 3 * u64::try_from(tenure_core::LeaseConfig::MAX_TTL.as_micros()).unwrap_or(0);
    if now.as_micros() > u64::MAX - headroom {
        return;
    }

    let mut recovery = Recovery { lease, oracle, now };
    recovery.handle(Input::Cancel);
    recovery.run_until("the lease does not close after `Cancel`", closed);
    recovery.handle(Input::Acquire { entropy: [5; 16], wait: Wait::Forever });
    recovery.run_until("the lease is not acquired", |oracle| oracle.order().holds());
    recovery.handle(Input::Release);
    recovery.run_until("the lease does not close after `Release`", closed);
}

/// Returns whether the generation has closed and no cleanup is pending.
fn closed(oracle: &Oracle) -> bool {
    oracle.order().is_closed() && oracle.timer().is_none()
}

/// Drives a lease against a store that replies immediately.
struct Recovery {
    lease: Lease,
    oracle: Oracle,
    now: Instant,
}

impl Recovery {
    fn handle(&mut self, input: Input) {
        self.oracle.handle(&mut self.lease, self.now, input);
    }

    /// Serves requests and fires timers until the machine waits with `is_done` true.
    fn run_until(&mut self, message: &str, is_done: impl Fn(&Oracle) -> bool) {
        for _ in 0..MAX_POLLS {
            let output = self.lease.poll();
            self.oracle.check_output(&self.lease, &output);
            match output {
                Output::Request { op, kind, .. } => {
                    if let Some(reply) = self.healthy_reply(kind) {
                        self.handle(Input::Reply { op, reply, as_of: None });
                    }
                }
                Output::Event { .. } => {}
                Output::Wait(_) if is_done(&self.oracle) => return,
                Output::Wait(timer) => {
                    self.now = timer.expect(message);
                    self.handle(Input::Tick);
                }
            }
        }
        panic!("{message}");
    }

    /// Returns the reply of a healthy store without other clients.
    fn healthy_reply(&self, kind: RequestKind) -> Option<Reply> {
        let nonce = kind.nonce();
        let promise = match self.lease.config().assurance() {
            Assurance::Session => Promise::Session,
            _ => Promise::Term(self.lease.config().ttl()),
        };
        let next = self.lease.highest_token().and_then(|token| Token::new(token.get() + 1));
        let token = next.unwrap_or(Token::MIN);
        match kind {
            RequestKind::Acquire { .. } | RequestKind::Enqueue { .. } => {
                Some(Reply::Granted { nonce, token, promise })
            }
            RequestKind::Renew { term: ttl, .. } => Some(Reply::Renewed { term: ttl }),
            RequestKind::Claim { .. } => Some(Reply::Gone),
            RequestKind::Watch { .. } => Some(Reply::Watching),
            RequestKind::Release { .. } | RequestKind::Disconnect { .. } => Some(Reply::Released),
            _ => None,
        }
    }
}
