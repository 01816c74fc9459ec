//! Turns an input into decisions.

/// After the last byte every decision is the first one, which is always that nothing goes wrong.
pub(super) struct Choices<'a>(pub(super) &'a [u8]);

impl Choices<'_> {
    /// Returns a number below `bound`.
    pub(super) fn below(&mut self, bound: u8) -> u8 {
        self.0.split_off_first().map_or(0, |byte| byte % bound)
    }

    /// Returns true about once in `times`.
    pub(super) fn one_in(&mut self, times: u8) -> bool {
        self.below(times) == 1
    }
}
