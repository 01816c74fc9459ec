//! The defaults and the validation of `LeaseConfig`. A configuration must leave room for two
//! renewal attempts (D7), and extreme values must not overflow (S24).

use core::time::Duration;

use tenure_core::{Assurance, ConfigError, Drift, LeaseConfig};

const fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

#[test]
fn defaults() {
    let config = LeaseConfig::default();
    assert_eq!(config, LeaseConfig::builder().build().unwrap());
    assert_eq!(config.ttl(), ms(30_000));
    assert_eq!(config.grace(), ms(3_000));
    assert_eq!(config.attempt_timeout(), ms(5_000));
}

/// `term` is the older name of `ttl`.
#[test]
fn ttl_and_term_are_one_setting() {
    let builder = LeaseConfig::builder();
    assert_eq!(builder.ttl(ms(1_000)).ttl(ms(7_000)), builder.ttl(ms(7_000)));
}

#[test]
fn default_grace_is_a_tenth_of_the_ttl_within_bounds() {
    for (ttl, grace) in [(600, 100), (4_000, 400), (30_000, 3_000), (300_000, 5_000)] {
        let config = LeaseConfig::builder().ttl(ms(ttl)).build().unwrap();
        assert_eq!(config.grace(), ms(grace));
    }
}

#[test]
fn ttl_out_of_range_is_rejected() {
    for term in [Duration::ZERO, Duration::from_micros(999)] {
        let error = LeaseConfig::builder().ttl(term).build().unwrap_err();
        assert_eq!(error, ConfigError::TermTooShort { term });
        assert!(error.to_string().contains("at least 1ms"), "{error}");
    }
    for term in [Duration::MAX, Duration::from_secs(365 * 86_400 + 1)] {
        let error = LeaseConfig::builder().ttl(term).build().unwrap_err();
        assert_eq!(error, ConfigError::TermTooLong { term });
    }
}

#[test]
fn two_renewal_attempts_must_fit_before_the_grace() {
    let build = |ttl, grace| LeaseConfig::builder().ttl(ms(ttl)).grace(ms(grace)).build();
    build(4_000, 1_000).unwrap();
    for (ttl, grace) in [(4_000, 2_000), (15_000, 14_000), (1, 1), (1_000, u64::MAX)] {
        let error = build(ttl, grace).unwrap_err();
        assert!(matches!(error, ConfigError::NoRoomToRenew { .. }), "{error}");
        assert!(error.to_string().contains("longer TTL"), "{error}");
    }

    let slow = LeaseConfig::builder().ttl(ms(12_000)).attempt_timeout(ms(5_000)).build();
    assert!(matches!(slow, Err(ConfigError::NoRoomToRenew { .. })));
    let none = LeaseConfig::builder().attempt_timeout(Duration::ZERO).build();
    assert_eq!(none, Err(ConfigError::NoAttemptTimeout));
}

#[test]
fn extreme_settings_do_not_overflow() {
    for span in [Duration::MAX, Duration::ZERO, Duration::from_micros(u64::MAX)] {
        let builders = [
            LeaseConfig::builder().grace(span),
            LeaseConfig::builder().quantum(span),
            LeaseConfig::builder().margin(span),
            LeaseConfig::builder().attempt_timeout(span),
            LeaseConfig::builder().poll_pause(span, span),
        ];
        for builder in builders {
            if let Ok(config) = builder.build() {
                let _ = config.worst_case().unwrap().to_string();
            }
        }
    }
}

/// Fractions of a microsecond round up. Otherwise a deadline could be too late (D1), or a timeout
/// zero (C3).
#[test]
fn fractions_of_a_microsecond_round_up() {
    let tiny = Duration::from_nanos(1);
    let plain = LeaseConfig::builder().quantum(Duration::ZERO).margin(Duration::ZERO);
    let config = plain.quantum(tiny).margin(tiny).attempt_timeout(tiny).build().unwrap();

    let without_deductions = plain.build().unwrap().usable(ms(30_000));
    assert_eq!(config.usable(ms(30_000)), without_deductions - Duration::from_micros(2));
    assert_eq!(config.attempt_timeout(), Duration::from_micros(1), "a timeout is never zero");
}

#[test]
fn drift_of_100_percent_is_rejected() {
    let drift = Drift::from_ppm(1_000_000);
    let error = LeaseConfig::builder().drift(drift).build().unwrap_err();
    assert_eq!(error, ConfigError::DriftTooLarge { drift });
}

#[test]
fn drift_rounds_up() {
    assert_eq!(Drift::from_ppm(1).of(Duration::from_micros(1)), Duration::from_micros(1));
    assert_eq!(Drift::from_ppm(1_000).of(ms(30_000)), ms(30));
}

#[test]
fn invalid_poll_pause_is_rejected() {
    for (floor, ceiling) in [(0, 10), (20, 10)] {
        let error = LeaseConfig::builder().poll_pause(ms(floor), ms(ceiling)).build().unwrap_err();
        assert!(matches!(error, ConfigError::PollPause { .. }));
    }
}

#[test]
fn errors_format_durations_readably() {
    let message = |floor| {
        let error = LeaseConfig::builder().poll_pause(floor, Duration::ZERO).build().unwrap_err();
        error.to_string()
    };
    for (floor, expected) in [
        (Duration::from_nanos(999_999), "999µs"),
        (ms(20), "20ms"),
        (ms(30_000), "30s"),
        (ms(1_050), "1.050s"),
    ] {
        let start = format!("a poll pause between {expected} and 0µs is invalid");
        assert!(message(floor).starts_with(&start), "{}", message(floor));
    }
}

#[test]
fn worst_case_has_exact_times_and_text() {
    let config = LeaseConfig::builder().ttl(ms(10_000)).build().unwrap();
    let worst = config.worst_case().unwrap();

    // A holder loses 12 ms of its 10 s to drift, the clock's tick and the margin. It is warned one
    // grace period, 1 s, before that. `takeover` is when a waiter has reclaimed the lock.
    assert_eq!(worst.loss, ms(9_988));
    assert_eq!(worst.warning, ms(8_988));
    assert_eq!(worst.takeover, ms(11_011));
    assert_eq!(
        worst.to_string(),
        "if the store stops replying, the holder is warned 8.988s after its last renewal and stops at \
         9.988s; if the holder crashes, a waiter gets the lease at most 11.011s after that renewal"
    );

    let session = LeaseConfig::builder().assurance(Assurance::Session).build().unwrap();
    assert_eq!(session.worst_case(), None, "the server decides when a session ends");
}
