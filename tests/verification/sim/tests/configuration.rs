//! Settings from other lock libraries that the builder must reject.

use std::time::Duration;

use tenure_core::{ConfigError, LeaseConfig};

/// Translates the lease duration and renew deadline of Kubernetes' client-go, in seconds. One
/// attempt may last until the renew deadline, and the rest is the grace period.
fn client_go(duration: u64, deadline: u64) -> Result<LeaseConfig, ConfigError> {
    LeaseConfig::builder()
        .ttl(Duration::from_secs(duration))
        .grace(Duration::from_secs(duration - deadline))
        .attempt_timeout(Duration::from_secs(deadline))
        .build()
}

#[test]
fn client_go_settings_leave_no_room_for_a_second_renewal() {
    // The lease lasts 15 s, and one attempt may take 14 s of that.
    let refused = client_go(15, 14).unwrap_err();
    assert!(matches!(refused, ConfigError::NoRoomToRenew { .. }), "{refused:?}");

    // The defaults of client-go, 15 s and 10 s, are rejected too.
    assert!(client_go(15, 10).is_err());

    // Its retry period of two seconds works as the attempt timeout.
    let ttl = LeaseConfig::builder().ttl(Duration::from_secs(15));
    let fits = ttl.grace(Duration::from_secs(1)).attempt_timeout(Duration::from_secs(2));
    assert!(fits.build().is_ok());
}
