//! Runs the main simulation, and checks that it is deterministic.

use tenure_sim::{Settings, replay, replay_trace, run_all};

/// Returns the number of seeds, which `TENURE_SIM_SEEDS` overrides.
fn seeds() -> u64 {
    let asked = std::env::var("TENURE_SIM_SEEDS").ok().and_then(|seeds| seeds.parse().ok());
    asked.unwrap_or(10_000)
}

#[test]
fn every_invariant_holds_and_every_coverage_point_is_reached() {
    let summary = match run_all(0, seeds(), Settings::default()) {
        Ok(summary) => summary,
        Err(failure) => panic!("{failure}"),
    };
    println!("{summary}");
    assert_eq!(summary.coverage().missing(), [""; 0], "coverage points not reached");
}

#[test]
fn the_same_seed_gives_the_same_run() {
    for seed in 0..64 {
        let settings = Settings::default();
        let (one, other) = (replay(seed, settings), replay(seed, settings));
        assert_eq!(one.log(), other.log(), "seed {seed}");
        assert_eq!(one.trace(), other.trace(), "seed {seed}");
    }
}

#[test]
fn recorded_inputs_replay_to_the_same_outputs() {
    for seed in (0..16).chain(52..56) {
        let bytes = replay(seed, Settings::default()).trace();
        // The replay succeeds, and has more than 100 steps.
        assert!(replay_trace(&bytes).unwrap() > 100, "seed {seed}");
    }
}

#[test]
fn a_trace_that_was_tampered_with_does_not_replay() {
    let mut bytes = replay(0, Settings::default()).trace();
    let last = bytes.len() - 1;

    // Flip one bit in the middle.
    bytes[last / 2] ^= 1;
    assert!(replay_trace(&bytes).is_err());

    // Cut off the last byte too.
    assert!(replay_trace(&bytes[..last]).is_err());
}
