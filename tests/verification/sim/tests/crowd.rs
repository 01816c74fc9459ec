//! Wakes ten thousand waiters for one lock at once, and checks that they do not flood the store.
//!
//! The test plays the store. `Input::Hint` is a wake-up.

use std::{collections::BTreeMap, time::Duration};

use tenure_core::{
    Event, Input, Instant, Lease, LeaseConfig, OpId, Output, Promise, Reply, RequestKind, Token,
    Wait, Waiting,
};

const WAITERS: u32 = 10_000;

/// Polls until `Wait`. Returns the requests, whether the lease was acquired, and the wake-up time.
fn drain(lease: &mut Lease) -> (Vec<(OpId, RequestKind)>, bool, Option<Instant>) {
    let mut requests = Vec::new();
    let mut acquired = false;
    loop {
        match lease.poll() {
            Output::Request { op, kind, .. } => requests.push((op, kind)),
            Output::Event { event: Event::Acquired { .. }, .. } => acquired = true,
            Output::Event { .. } => {}
            Output::Wait(until) => return (requests, acquired, until),
        }
    }
}

/// Returns the only request, and fails if there is not exactly one.
fn only_request(requests: &[(OpId, RequestKind)]) -> (OpId, RequestKind) {
    assert_eq!(requests.len(), 1, "{requests:?}");
    requests[0]
}

#[test]
fn waking_all_waiters_causes_bounded_requests_and_jittered_retries() {
    let config = LeaseConfig::builder()
        .waiting(Waiting::PollAndWatch)
        .poll_pause(Duration::from_millis(100), Duration::from_secs(10))
        .build()
        .unwrap();
    let mut now = Instant::from_micros(1);
    let busy = Reply::Busy { retry_after: None, holder: Token::new(1) };

    // Every waiter finds the lock taken, and goes to sleep.
    let mut crowd: Vec<Lease> = (0..WAITERS).map(|number| Lease::new(config, number)).collect();
    for (number, lease) in (0_u128..).zip(&mut crowd) {
        // Multiplying by a large odd number gives each waiter different entropy.
        let entropy = number.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835).to_le_bytes();
        lease.handle(now, Input::Acquire { entropy, wait: Wait::Forever });
        // The waiter tries, starts a watch, and tries again in case it missed a release.
        for reply in [busy, Reply::Watching, busy] {
            let (op, _) = only_request(&drain(lease).0);
            lease.handle(now, Input::Reply { op, reply, as_of: None });
        }
        assert!(drain(lease).0.is_empty());
    }

    // The holder releases, and every waiter gets three hints.
    now = Instant::from_micros(1_000_000);
    // How many waiters plan their next poll for each millisecond.
    let mut wakes: BTreeMap<u64, u32> = BTreeMap::new();
    let mut holders = 0;
    for lease in &mut crowd {
        lease.handle(now, Input::Hint);
        let (op, kind) = only_request(&drain(lease).0);
        let RequestKind::Acquire { nonce, term: ttl, .. } = kind else { panic!("{kind:?}") };
        lease.handle(now, Input::Hint);
        lease.handle(now, Input::Hint);
        assert!(drain(lease).0.is_empty(), "a hint must not cause a concurrent request");

        // The first waiter gets the lock.
        if holders == 0 {
            let token = Token::new(2).unwrap();
            let reply = Reply::Granted { nonce, token, promise: Promise::Term(ttl) };
            lease.handle(now, Input::Reply { op, reply, as_of: None });
            let (_, has_acquired, _) = drain(lease);
            if has_acquired {
                holders += 1;
            }
            continue;
        }

        // The hints that arrived during the request cause exactly one more request.
        lease.handle(now, Input::Reply { op, reply: busy, as_of: None });
        let (op, _) = only_request(&drain(lease).0);
        lease.handle(now, Input::Reply { op, reply: busy, as_of: None });
        let (requests, acquired, until) = drain(lease);
        assert!(requests.is_empty() && !acquired);
        let pause = until.unwrap().saturating_since(now);
        *wakes.entry(pause.as_millis() as u64).or_default() += 1;
    }
    assert_eq!(holders, 1);

    // The next polls are spread over time (L6): fewer than 5% fall into any one millisecond.
    let most = wakes.values().max().copied().unwrap_or_default();
    assert!(most < WAITERS / 20, "{most} of {WAITERS} ask in the same millisecond");
}
