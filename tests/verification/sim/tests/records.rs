//! The record dialect on a store whose versions are hashes of the content.

#[test]
fn content_hashed_versions_give_no_second_holder() {
    let outcomes_only = false;
    let totals = tenure_sim::run_records(0..300, outcomes_only)
        .unwrap_or_else(|failure| panic!("{failure}"));

    // The runs must have been busy enough to prove something. `takeovers` counts reclaims.
    assert!(
        totals.grants > 1_000 && totals.renewals > 1_000 && totals.takeovers > 100,
        "{totals:?}"
    );
}
