//! What is expected of the SQL stores.

use std::time::Duration;

use tenure::{Failover, Fairness, Fencing, Tenancy};
use tenure_behaviour::Traits;

pub(crate) const LEASE_TABLE: Traits = Traits {
    fencing: Fencing::Durable,
    tenancy: Tenancy::Term,
    failover: Failover::Impossible,
    fairness: Fairness::None,
    term: Duration::from_secs(5),
    round_trips: Some([1, 1]),
    fenced: true,
    elections: true,
    crowded: true,
    whole: true,
    shared: true,
    proxied: true,
    served: true,
    outlives_restart: true,
};

pub(crate) const SESSION_LOCKS: Traits =
    Traits { tenancy: Tenancy::Session, outlives_restart: false, ..LEASE_TABLE };
