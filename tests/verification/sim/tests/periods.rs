//! The smaller simulations: scheduled jobs, time limits, transfers and drivers. Each runs 2,000
//! seeds.

use tenure_sim::{Tally, run_drivers, run_hand_over, run_periods, run_time_limits};

/// Asserts that no seed failed, and that every listed situation occurred.
fn assert_complete(outcome: Result<Tally, String>) {
    let tally = outcome.unwrap_or_else(|failure| panic!("{failure}"));
    assert_eq!(tally.missing(), [""; 0], "{tally}");
}

#[test]
fn no_period_is_repeated_or_silently_skipped_except_as_documented() {
    let outcomes_only = false;
    assert_complete(run_periods(0..2_000, outcomes_only));
}

#[test]
fn a_time_limit_only_shortens_a_lease() {
    assert_complete(run_time_limits(0..2_000));
}

#[test]
fn a_detached_lease_lasts_as_long_as_its_ticket_relies_on_it() {
    assert_complete(run_hand_over(0..2_000));
}

#[test]
fn a_healthy_majority_makes_progress_with_every_driver() {
    assert_complete(run_drivers(0..2_000));
}
