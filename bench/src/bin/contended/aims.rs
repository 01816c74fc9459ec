use std::fmt::Write as _;

use anyhow::{Result, ensure};

/// What the figures are held against.
#[derive(Default)]
pub(crate) struct Aims {
    rows: String,
    missed: Vec<&'static str>,
}

impl Aims {
    pub(crate) fn at_least(&mut self, what: &'static str, figure: f64, least: f64) {
        self.add(what, figure, &format!("at least {least}"), figure >= least);
    }

    pub(crate) fn at_most(&mut self, what: &'static str, figure: f64, most: f64) {
        self.add(what, figure, &format!("at most {most}"), figure <= most);
    }

    /// Prints them as a table. Fails if one was missed.
    pub(crate) fn judge(self) -> Result<()> {
        print!("\n| | measured | aim | |\n|---|---|---|---|\n{}", self.rows);
        ensure!(self.missed.is_empty(), "missed: {}", self.missed.join("; "));
        Ok(())
    }

    fn add(&mut self, what: &'static str, figure: f64, aim: &str, met: bool) {
        let verdict = if met { "met" } else { "**missed**" };
        let _ = writeln!(self.rows, "| {what} | {figure:.2} | {aim} | {verdict} |");
        self.missed.extend((!met).then_some(what));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_figure_on_the_wrong_side_or_none_at_all_fails_the_run() {
        let mut aims = Aims::default();
        for (what, figure) in [("below", 0.49), ("on", 0.5), ("above", 0.51), ("none", f64::NAN)] {
            aims.at_least(what, figure, 0.5);
            aims.at_most(what, figure, 0.5);
        }
        assert_eq!(aims.judge().unwrap_err().to_string(), "missed: below; above; none; none");
    }
}
