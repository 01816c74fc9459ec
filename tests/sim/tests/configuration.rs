//! Configurations of others that a machine must refuse.

use std::time::Duration;

use tenure_core::{ConfigError, LeaseConfig};

/// Kubernetes' client-go: lease duration, renew deadline and retry period, in seconds. One attempt may
/// take all the time until the renew deadline; what is left to the lease's end is the grace.
fn client_go(duration: u64, deadline: u64) -> Result<LeaseConfig, ConfigError> {
    LeaseConfig::builder()
        .ttl(Duration::from_secs(duration))
        .grace(Duration::from_secs(duration - deadline))
        .attempt_timeout(Duration::from_secs(deadline))
        .build()
}

#[test]
fn client_go_settings_leave_no_room_for_a_second_renewal() {
    let refused = client_go(15, 14).unwrap_err();
    assert!(matches!(refused, ConfigError::NoRoomToRenew { .. }), "{refused:?}");
    // Nor do client-go's defaults, 15, 10 and 2.
    assert!(client_go(15, 10).is_err());
    // Two seconds an attempt, its retry period, would do.
    let ttl = LeaseConfig::builder().ttl(Duration::from_secs(15));
    let fits = ttl.grace(Duration::from_secs(1)).attempt_timeout(Duration::from_secs(2));
    assert!(fits.build().is_ok());
}
