//! Fuzzes the validation of `LeaseConfig`.

use std::time::Duration;

use tenure_core::{
    Assurance, Drift, Event, Failure, Input, Instant, Lease, LeaseConfig, LeaseConfigBuilder,
    Output, Promise, Reply, RequestKind, Token, Wait, Waiting,
};

use crate::source::{Deductions, Source};

/// Builds a configuration from arbitrary values. If it is accepted, its deadlines must allow for
/// drift and margins (D1), and it must leave room for two renewal attempts (D7).
pub(crate) fn target(bytes: &[u8]) {
    let mut source = Source::new(bytes);
    // The builder's defaults. The checks track these values independently.
    let mut deductions = Deductions {
        ppm: 1_000,
        quantum: Duration::from_millis(1),
        margin: Duration::from_millis(1),
    };

    // Each setting keeps its default in half of the inputs.
    let mut builder = LeaseConfig::builder();
    if source.one_in(2) {
        builder = builder.ttl(source.duration());
    }
    if source.one_in(2) {
        builder = builder.grace(source.duration());
    }
    if source.one_in(2) {
        deductions.ppm = source.any::<u32>() >> source.below(32);
        builder = builder.drift(Drift::from_ppm(deductions.ppm));
    }
    if source.one_in(2) {
        deductions.quantum = source.duration();
        builder = builder.quantum(deductions.quantum);
    }
    if source.one_in(2) {
        deductions.margin = source.duration();
        builder = builder.margin(deductions.margin);
    }
    if source.one_in(2) {
        builder = builder.attempt_timeout(source.duration());
    }
    if source.one_in(2) {
        builder = builder.poll_pause(source.duration(), source.duration());
    }
    let waiting = [Waiting::Poll, Waiting::PollAndWatch, Waiting::Queue, Waiting::Block];
    builder = builder.waiting(source.pick(&waiting));
    builder = builder.assurance(source.pick(&[Assurance::Term, Assurance::Session]));

    match builder.build() {
        Ok(config) => {
            check_config(&config);
            check_usable_time(&config, deductions, source.duration());
            survives_one_lost_renewal(&config);
        }
        // A rejection must come with an explanation.
        Err(error) => assert!(error.to_string().len() > 20, "{error}"),
    }
}

/// Checks the properties of every accepted configuration, whether built or deserialised.
pub(crate) fn check_config(config: &LeaseConfig) {
    let ttl = config.ttl();
    assert!((LeaseConfig::MIN_TTL..=LeaseConfig::MAX_TTL).contains(&ttl), "{config:?}");
    assert!(!config.attempt_timeout().is_zero(), "the attempt timeout is zero: {config:?}");
    let (floor, ceiling) = config.poll_pause();
    assert!(floor >= Duration::from_millis(1) && floor <= ceiling, "{config:?}");

    let available = config.usable(ttl);
    assert!(available < ttl || (available == ttl && config.drift().ppm() == 0), "{config:?}");
    let needed = ttl / 3 + config.attempt_timeout() * 2 + config.grace();
    // Allow 1 µs for rounding, because the core divides the TTL in whole microseconds.
    assert!(needed <= available + Duration::from_micros(1), "D7: {config:?}");

    assert_eq!(config.worst_case().is_some(), config.assurance() == Assurance::Term);
    if let Some(worst) = config.worst_case() {
        assert!(worst.warning <= worst.loss && worst.loss <= worst.takeover, "{worst:?}");
        assert!(!worst.to_string().is_empty());
    }
    assert_eq!(LeaseConfigBuilder::from(*config).build(), Ok(*config), "rebuilding changed it");
}

/// Checks that the usable part of a TTL never exceeds what remains after drift and margins (D1),
/// and grows with the TTL.
fn check_usable_time(config: &LeaseConfig, deductions: Deductions, other: Duration) {
    for ttl in [config.ttl(), other, Duration::ZERO, Duration::MAX] {
        let usable = config.usable(ttl);
        assert!(usable.as_nanos() <= deductions.usable(ttl), "D1: {usable:?} of {ttl:?}");
        assert!(usable <= config.usable(Duration::MAX), "usable time is not monotonic: {ttl:?}");
    }
}

/// Checks that a `Lease` survives one lost renewal (D7): the first renewal gets no reply, and the
/// second succeeds just before its timeout.
fn survives_one_lost_renewal(config: &LeaseConfig) {
    let mut lease = Lease::new(*config, 1);
    lease.handle(Instant::ZERO, Input::Acquire { entropy: [1; 16], wait: Wait::Once });
    let ttl = config.ttl();
    let session = config.assurance() == Assurance::Session;
    let promise = if session { Promise::Session } else { Promise::Term(ttl) };

    let mut now = Instant::ZERO;
    let mut renewals = 0;
    for _ in 0..100 {
        match lease.poll() {
            Output::Request { op, kind: RequestKind::Renew { .. }, respond_by } => {
                renewals += 1;
                if renewals == 2 {
                    now = Instant::from_micros(respond_by.as_micros() - 1);
                    let reply = Reply::Renewed { term: ttl };
                    lease.handle(now, Input::Reply { op, reply, as_of: None });
                    assert!(lease.held(now).is_some(), "D7: {config:?}");
                    return;
                }
                if session {
                    // A timeout would end a session lease, so fail the request just before it.
                    now = Instant::from_micros(respond_by.as_micros() - 1);
                    lease.handle(now, Input::Failed { op, failure: Failure::NotSent });
                }
            }
            Output::Request { op, kind, .. } => {
                let reply = Reply::Granted { nonce: kind.nonce(), token: Token::MIN, promise };
                lease.handle(now, Input::Reply { op, reply, as_of: None });
            }
            Output::Event { event, .. } => {
                let ends = matches!(event, Event::Stopping { .. } | Event::Lost { .. });
                assert!(!ends, "D7: {event:?} after one lost renewal of {config:?}");
            }
            Output::Wait(timer) => {
                now = timer.expect("a renewal timer");
                lease.handle(now, Input::Tick);
            }
        }
    }
    panic!("no second renewal: {config:?}");
}
