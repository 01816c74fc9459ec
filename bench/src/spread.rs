//! Summarises the rounds of a benchmark.

/// Returns the minimum, the median and the maximum of an odd number of figures.
pub(crate) fn spread<const ROUNDS: usize>(mut figures: [f64; ROUNDS]) -> [f64; 3] {
    figures.sort_by(f64::total_cmp);
    [0, ROUNDS / 2, ROUNDS - 1].map(|index| figures[index])
}
