//! The list of what the two functions under test (the *sides*) did in one run. A failure's message
//! shows it.

use alloc::{
    format,
    string::{String, ToString as _},
    vec::Vec,
};
use core::fmt;

use crate::{Grant, Side};

/// Longer labels and errors are cut, so that each step stays on one line.
const MAX_TEXT_CHARS: usize = 110;

/// Only a function that never ends has more steps than this. Its latest steps are then shown.
const MAX_STEPS_SHOWN: usize = 300;

#[derive(Debug, Default)]
pub(crate) struct Timeline(Vec<Step>);

#[derive(Debug)]
struct Step {
    side: Side,
    tokens: String,
    text: String,
}

impl Timeline {
    /// Adds a step of `side`, which holds `grants`. `text` is shown after the side's letter, A or
    /// B.
    pub(crate) fn add(&mut self, side: Side, grants: &[Grant], text: String) {
        let numbers: Vec<_> = grants.iter().map(|grant| grant.token.to_string()).collect();
        let tokens = match numbers.as_slice() {
            [] => String::new(),
            [only] => format!("token {only}"),
            several => format!("tokens {}", several.join(", ")),
        };
        self.0.push(Step { side, tokens, text });
    }
}

impl fmt::Display for Timeline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let left_out = self.0.len().saturating_sub(MAX_STEPS_SHOWN);
        if left_out > 0 {
            writeln!(f, "  ({left_out} earlier steps)")?;
        }

        let width = self.0.iter().map(|step| step.tokens.len()).max().unwrap_or_default();
        for Step { side, tokens, text } in self.0.iter().skip(left_out) {
            let indent = if *side == Side::Rival { "    " } else { "" };
            writeln!(f, "  {tokens:width$}  {indent}{}{text}", side.letter())?;
        }
        Ok(())
    }
}

/// Returns `text` as one short line that is safe for a terminal.
pub(crate) fn one_line(text: &str) -> String {
    let words: Vec<_> = text.split_whitespace().collect();
    let mut line = printable(&words.join(" "));

    if let Some((end, _)) = line.char_indices().nth(MAX_TEXT_CHARS) {
        line.truncate(end);
        line.push_str("...");
    }
    line
}

/// Escapes control characters other than line feeds.
pub(crate) fn printable(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        if character.is_control() && character != '\n' {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped
}
