use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use anyhow::{Context as _, Result, ensure};

use crate::log::{Act, Event};

/// What came of a register.
pub(crate) struct Tally {
    /// The entries that are in it.
    pub(crate) written: BTreeSet<String>,
    /// Those that were acknowledged, and are not.
    pub(crate) overwritten: BTreeSet<String>,
}

/// Counts what is in the register of this name: its text, one for each time that it was emptied.
pub(crate) fn count(name: &str, texts: &[String], events: &[(usize, Event)]) -> Tally {
    let entries = |act| {
        let events = events.iter().map(|(_, event)| event);
        let events = events.filter(move |event| event.register == name && event.act == act);
        events.map(|event| event.entry.clone())
    };
    let written: BTreeSet<_> =
        texts.iter().flat_map(|text| text.split_whitespace()).map(str::to_owned).collect();
    let overwritten = entries(Act::Wrote).filter(|entry| !written.contains(entry)).collect();
    Tally { written, overwritten }
}

/// A register behind a fence has every write that was acknowledged, none that nobody tried or that was
/// refused, and all in the order of their tokens.
pub(crate) fn judge(name: &str, texts: &[String], events: &[(usize, Event)]) -> Result<Tally> {
    let tally = count(name, texts, events);
    ensure!(tally.overwritten.is_empty(), "{name}: overwritten: {:?}", tally.overwritten);
    for text in texts {
        let tokens = text.split_whitespace().map(token).collect::<Result<Vec<_>>>()?;
        let unsorted = tokens.windows(2).find(|pair| pair[0] >= pair[1]);
        ensure!(unsorted.is_none(), "{name}: not in the order of tokens: {unsorted:?}");
    }
    let of = |act| {
        let events = events.iter().map(|(_, event)| event);
        events
            .filter(move |event| event.register == name && event.act == act)
            .map(|event| &event.entry)
    };
    let tried: BTreeSet<_> = of(Act::Writes).collect();
    let invented = tally.written.iter().find(|entry| !tried.contains(entry));
    ensure!(invented.is_none(), "{name}: nobody wrote {invented:?}");
    let refused = of(Act::Refused).find(|entry| tally.written.contains(*entry));
    ensure!(refused.is_none(), "{name}: refused and yet written: {refused:?}");
    Ok(tally)
}

/// No term lasted while another did, except in this time. How many there were.
pub(crate) fn exclusive(events: &[(usize, Event)], except: &Range<u64>) -> Result<usize> {
    let mut terms = BTreeMap::new();
    for (_, Event { micros, act, entry, .. }) in events {
        if *act == Act::Valid && !except.contains(micros) {
            terms.entry(entry).or_insert((micros, micros)).1 = micros;
        }
    }
    let mut terms: Vec<_> = terms.into_iter().collect();
    terms.sort_by_key(|&(_, (first, _))| first);
    let both = terms.windows(2).find(|pair| pair[0].1.1 >= pair[1].1.0);
    ensure!(both.is_none(), "two held the lock at once: {both:?}");
    Ok(terms.len())
}

/// The token of an entry.
pub(crate) fn token(entry: &str) -> Result<u64> {
    let token = entry.split('.').next().unwrap_or_default();
    token.parse().with_context(|| format!("no token: {entry}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Three writes: one acknowledged, one without an answer, one refused.
    fn events() -> Vec<(usize, Event)> {
        [
            (Act::Writes, "33.1.0"),
            (Act::Wrote, "33.1.0"),
            (Act::Writes, "34.2.0"),
            (Act::Failed, "34.2.0"),
            (Act::Writes, "32.3.0"),
            (Act::Refused, "32.3.0"),
        ]
        .map(|(act, entry)| (0, Event::now(act, "orders", entry)))
        .into()
    }

    fn verdict(texts: &[&str]) -> Result<usize, String> {
        let texts: Vec<_> = texts.iter().map(|&text| text.to_owned()).collect();
        let tally = judge("orders", &texts, &events());
        tally.map(|tally| tally.written.len()).map_err(|error| error.to_string())
    }

    #[test]
    fn a_write_without_an_answer_may_be_there_or_not() {
        assert_eq!(verdict(&["33.1.0"]), Ok(1));
        assert_eq!(verdict(&["33.1.0 34.2.0"]), Ok(2));
        assert_eq!(verdict(&["33.1.0", "34.2.0"]), Ok(2));
    }

    #[test]
    fn whatever_a_fence_must_prevent_is_found() {
        for (text, complaint) in [
            ("34.2.0", "overwritten"),
            ("34.2.0 33.1.0", "not in the order"),
            ("33.1.0 33.1.0", "not in the order"),
            ("33.1.0 35.1.1", "nobody wrote"),
            ("32.3.0 33.1.0", "refused and yet written"),
        ] {
            let found = verdict(&[text]).expect_err(text);
            assert!(found.contains(complaint), "{text}: {found}");
        }
    }

    #[test]
    fn two_who_hold_the_lock_at_once_are_found() {
        let verdict = |next, except| {
            let terms = [(1, "33.1.0"), (next, "34.2.0"), (5, "33.1.0"), (9, "34.2.0")];
            let events = terms
                .map(|(micros, entry)| (0, Event { micros, ..Event::now(Act::Valid, "-", entry) }));
            exclusive(&events, &except).map_err(|error| error.to_string())
        };
        assert_eq!(verdict(6, 0..0), Ok(2));
        let found = verdict(4, 0..0).expect_err("both from 4 to 5");
        assert!(found.contains("two held the lock at once"), "{found}");
        assert_eq!(verdict(4, 4..6), Ok(2));
    }
}
