//! Checks the registers' contents and the workers' events after a run.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use anyhow::{Context as _, Result, ensure};

use crate::log::{Act, Event};

/// The outcome for one register.
pub(crate) struct Tally {
    /// The entries that it contains.
    pub(crate) written: BTreeSet<String>,
    /// The entries whose writes were acknowledged, but that it does not contain.
    pub(crate) overwritten: BTreeSet<String>,
}

/// Compares the register `name` with the acknowledged writes. `texts` is its content before each
/// flush, and at the end.
pub(crate) fn count(name: &str, texts: &[String], events: &[(usize, Event)]) -> Tally {
    let written: BTreeSet<_> =
        texts.iter().flat_map(|text| text.split_whitespace()).map(str::to_owned).collect();
    let acknowledged = entries(events, name, Act::Wrote);
    let overwritten = acknowledged.filter(|entry| !written.contains(*entry)).cloned().collect();
    Tally { written, overwritten }
}

/// Checks a fenced register. It must have every acknowledged write, none that was refused or never
/// attempted, and all in token order.
pub(crate) fn judge(name: &str, texts: &[String], events: &[(usize, Event)]) -> Result<Tally> {
    let tally = count(name, texts, events);
    ensure!(tally.overwritten.is_empty(), "{name}: overwritten: {:?}", tally.overwritten);

    for text in texts {
        let tokens = text.split_whitespace().map(token).collect::<Result<Vec<_>>>()?;
        let unsorted = tokens.windows(2).find(|pair| pair[0] >= pair[1]);
        ensure!(unsorted.is_none(), "{name}: not in the order of tokens: {unsorted:?}");
    }

    let attempted: BTreeSet<_> = entries(events, name, Act::Writes).collect();
    let invented = tally.written.iter().find(|entry| !attempted.contains(entry));
    ensure!(invented.is_none(), "{name}: nobody wrote {invented:?}");

    let refused = entries(events, name, Act::Refused).find(|entry| tally.written.contains(*entry));
    ensure!(refused.is_none(), "{name}: refused and yet written: {refused:?}");
    Ok(tally)
}

/// Returns the entries of the events that report `act` on `register`.
fn entries<'a>(
    events: &'a [(usize, Event)],
    register: &str,
    act: Act,
) -> impl Iterator<Item = &'a String> {
    events
        .iter()
        .filter(move |(_, event)| event.register == register && event.act == act)
        .map(|(_, event)| &event.entry)
}

/// Checks that no two leases were valid at once, outside the period `except`. Returns the number of
/// leases.
pub(crate) fn exclusive(events: &[(usize, Event)], except: &Range<u64>) -> Result<usize> {
    // The first and the last time at which each lease was reported valid.
    let mut spans = BTreeMap::new();
    for (_, Event { micros, act, entry, .. }) in events {
        if *act == Act::Valid && !except.contains(micros) {
            let (_first, last) = spans.entry(entry).or_insert((micros, micros));
            *last = micros;
        }
    }

    let mut spans: Vec<_> = spans.into_iter().collect();
    spans.sort_by_key(|&(_, (first, _))| first);
    let overlap = spans.windows(2).find(|pair| {
        let (_, (_, earlier_end)) = pair[0];
        let (_, (later_start, _)) = pair[1];
        earlier_end >= later_start
    });
    ensure!(overlap.is_none(), "two held the lock at once: {overlap:?}");
    Ok(spans.len())
}

/// Returns the token that an entry begins with.
pub(crate) fn token(entry: &str) -> Result<u64> {
    let token = entry.split('.').next().unwrap_or_default();
    token.parse().with_context(|| format!("no token: {entry}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the events of three writes: one acknowledged, one unanswered and one refused.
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
    fn unanswered_write_may_be_present_or_absent() {
        assert_eq!(verdict(&["33.1.0"]), Ok(1));
        assert_eq!(verdict(&["33.1.0 34.2.0"]), Ok(2));
        assert_eq!(verdict(&["33.1.0", "34.2.0"]), Ok(2));
    }

    #[test]
    fn fence_violations_are_detected() {
        for (text, expected) in [
            ("34.2.0", "overwritten"),
            ("34.2.0 33.1.0", "not in the order"),
            ("33.1.0 33.1.0", "not in the order"),
            ("33.1.0 35.1.1", "nobody wrote"),
            ("32.3.0 33.1.0", "refused and yet written"),
        ] {
            let found = verdict(&[text]).expect_err(text);
            assert!(found.contains(expected), "{text}: {found}");
        }
    }

    #[test]
    fn overlapping_leases_are_detected() {
        let verdict = |next, except| {
            let reports = [(1, "33.1.0"), (next, "34.2.0"), (5, "33.1.0"), (9, "34.2.0")];
            let events = reports
                .map(|(micros, entry)| (0, Event { micros, ..Event::now(Act::Valid, "-", entry) }));
            exclusive(&events, &except).map_err(|error| error.to_string())
        };
        assert_eq!(verdict(6, 0..0), Ok(2));
        let found = verdict(4, 0..0).expect_err("both from 4 to 5");
        assert!(found.contains("two held the lock at once"), "{found}");
        assert_eq!(verdict(4, 4..6), Ok(2));
    }
}
