//! Shows that the checks fail when an assumption is broken, and pass at its limit.
//!
//! The tests name these invariants:
//!
//! - S1: no two clients hold the lock at once.
//! - S2: the store keeps the lease for as long as its holder relies on it.
//! - S13: tokens rise.
//! - S17 and S18: the fence rejects exactly the stale writes.

use std::collections::BTreeSet;

use tenure_sim::{Failure, Profile, Settings, survey};

/// Runs this many seeds with `profile`. Returns how many fail, and which invariants they break.
fn broken(profile: Profile, seeds: u64) -> (usize, BTreeSet<&'static str>) {
    let mut settings = Settings::default();
    settings.profile = profile;
    let (_, failures) = survey(0, seeds, settings);
    (failures.len(), failures.values().map(Failure::invariant).collect())
}

#[test]
fn drift_at_the_bound_keeps_the_time_guarantee() {
    assert_eq!(broken(Profile::DriftAtBound, 300), (0, BTreeSet::new()));
}

#[test]
fn drift_one_ppm_beyond_the_bound_breaks_the_time_guarantee() {
    let (failed_seeds, invariants) = broken(Profile::DriftBeyondBound, 300);
    assert!(failed_seeds > 150, "only {failed_seeds} of 300 seeds failed");
    assert!(invariants.is_subset(&["S1", "S2"].into()), "{invariants:?}");
}

#[test]
fn without_install_an_older_write_gets_through() {
    let (_, invariants) = broken(Profile::NoInstall, 300);
    assert_eq!(invariants, ["S18"].into());
}

#[test]
fn a_node_that_votes_after_data_loss_repeats_tokens() {
    let (_, invariants) = broken(Profile::Amnesia, 3_000);
    assert!(invariants.contains("S13"), "{invariants:?}");
}

#[test]
fn a_delayed_restart_keeps_exclusion_but_not_token_order() {
    let (_, invariants) = broken(Profile::DelayedRestart, 3_000);
    assert_eq!(invariants, ["S13"].into());
}

#[test]
fn machines_that_share_their_entropy_hold_at_once_and_the_fence_still_holds() {
    let (_, invariants) = broken(Profile::Clones, 1_000);
    assert!(invariants.contains("S1"), "{invariants:?}");
    assert!(invariants.is_disjoint(&["S17", "S18"].into()), "{invariants:?}");
}

#[test]
fn a_resource_that_loses_its_fence_accepts_stale_tokens() {
    let (_, invariants) = broken(Profile::ResourceLosesFence, 500);
    assert!(!invariants.is_empty());
    assert!(invariants.is_subset(&["S17", "S18"].into()), "{invariants:?}");
}

#[test]
fn clock_tokens_keep_rising_when_the_store_loses_its_data() {
    assert_eq!(broken(Profile::ClockTokens, 1_000), (0, BTreeSet::new()));
}

#[test]
fn clock_tokens_go_back_with_a_slow_clock_or_an_old_client() {
    for profile in [Profile::ClockTokensBehind, Profile::ClockTokensMixed] {
        assert_eq!(broken(profile, 200).1, ["S13"].into(), "{profile:?}");
    }
}
