//! The record dialect on a store whose versions are hashes of the content.

#[test]
fn content_hashed_versions_give_no_second_holder() {
    let met = tenure_sim::run_records(0..300, false).unwrap_or_else(|failure| panic!("{failure}"));
    assert!(met.grants > 1_000 && met.renewals > 1_000 && met.takeovers > 100, "{met:?}");
}
