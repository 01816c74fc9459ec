//! Checks that the search finds each planted flaw, and no violation in the first states of the
//! other models. The argument of `explore` is the most states to visit.

use tenure_model::{Outcome, ROWS};

#[test]
fn every_planted_flaw_is_found() {
    for row in ROWS.iter().filter(|row| row.violates.is_some()) {
        let found = row.explore(row.regular_limit);
        assert!(row.expects(&found, row.regular_limit), "{}: {:?}", row.name, found.outcome);
    }
}

#[test]
fn sound_models_have_no_violation_in_their_first_states() {
    for row in ROWS.iter().filter(|row| row.violates.is_none()) {
        let found = row.explore(20_000);
        assert!(
            matches!(found.outcome, Outcome::Exhausted | Outcome::LimitReached),
            "{}: {:?}",
            row.name,
            found.outcome,
        );
    }
}

#[test]
fn a_takeover_model_that_stops_at_the_deep_limit_fails() {
    // This model is a reclaim after a crash. Its deep run must visit every state.
    let row = ROWS.iter().find(|row| row.name.ends_with("a crash")).expect("the row is there");
    let stopped = row.explore(100);

    // Stopping at the limit is acceptable in the regular run, but not in the deep one.
    assert!(row.expects(&stopped, row.regular_limit));
    assert!(!row.expects(&stopped, row.deep_limit));
}

#[test]
fn the_search_is_deterministic() {
    for row in ROWS {
        assert_eq!(row.explore(5_000), row.explore(5_000), "{}", row.name);
    }
}

#[test]
fn a_trace_includes_the_outputs_and_ends_with_the_violation() {
    // In this model, a holder reads without installing its token.
    let row = ROWS.iter().find(|row| row.name.contains("install")).expect("the row is there");
    let Outcome::Violated { violation, trace } = row.explore(row.regular_limit).outcome else {
        panic!("no violation was found");
    };
    let trace = trace.to_string();
    assert!(trace.trim_end().ends_with(&violation.to_string()), "{trace}");
    assert!(trace.contains("Event { generation: 1, event: Acquired"), "{trace}");
}
