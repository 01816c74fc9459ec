//! Checks the events of the readers and writers after a run.

use std::collections::BTreeMap;

use anyhow::{Result, ensure};

use crate::{
    log::{Act, Event},
    worker::UNFENCED,
};

/// What a reader's `Valid` event has in place of a register.
pub(super) const SHARED: &str = "shared";

/// The first and the last time at which a holder reported that it was valid.
#[derive(Debug)]
struct Holding {
    first: u64,
    last: u64,
    shared: bool,
}

/// Checks S33 and S37, and that the run could have shown a violation. Returns a summary.
pub(super) fn judge(events: &[(usize, Event)]) -> Result<String> {
    let of = |act| events.iter().map(|(_, event)| event).filter(move |event| event.act == act);
    let mut holdings = BTreeMap::new();
    for Event { micros, register, entry, .. } in of(Act::Valid) {
        let new = Holding { first: *micros, last: *micros, shared: register == SHARED };
        holdings.entry(entry).or_insert(new).last = *micros;
    }

    let mut sorted: Vec<_> = holdings.iter().collect();
    sorted.sort_by_key(|(_, holding)| holding.first);
    let mut overlaps = 0;
    for (index, (entry, one)) in sorted.iter().enumerate() {
        let during = sorted[index + 1..].iter().take_while(|(_, next)| next.first <= one.last);
        for (other, next) in during {
            ensure!(one.shared && next.shared, "a writer was not alone: {entry} and {other}");
            overlaps += 1;
        }
    }

    for event in of(Act::Refused) {
        let valid = holdings.get(&event.entry).is_some_and(|holding| holding.last > event.micros);
        ensure!(!valid, "a fence rejected a valid holder: {event}");
    }
    let fenced = of(Act::Torn).find(|event| event.register != UNFENCED);
    ensure!(fenced.is_none(), "a register changed under a reader despite its fence: {fenced:?}");

    let torn = of(Act::Torn).count();
    ensure!(torn > 0, "nothing changed under a reader without a fence, so this shows nothing");
    ensure!(overlaps > 0, "no two readers held the lock together");

    let readers = holdings.values().filter(|holding| holding.shared).count();
    let writers = holdings.len() - readers;
    let rejected = of(Act::Refused).count();
    Ok(format!(
        "{writers} writers alone, {readers} readers with {overlaps} overlaps, {rejected} accesses \
         rejected, {torn} changes under a reader without a fence and none with one"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: [&str; 7] = [
        "1 Valid shared 1.a",
        "2 Valid shared 2.b",
        "4 Valid shared 1.a",
        "6 Valid - 3.c",
        "8 Valid - 3.c",
        "9 Refused postgres 1.a",
        "9 Torn unfenced 1.a",
    ];

    fn verdict(lines: &[&str]) -> Result<String> {
        judge(&lines.iter().map(|line| (0, line.parse().unwrap())).collect::<Vec<_>>())
    }

    #[test]
    fn each_violation_and_each_empty_run_is_found() {
        verdict(&GOOD).unwrap();
        for (lines, complaint) in [
            ([&GOOD[..], &["7 Valid shared 4.d"]].concat(), "not alone"),
            ([&GOOD[..], &["3 Valid - 4.d"]].concat(), "not alone"),
            ([&GOOD[..], &["3 Refused postgres 1.a"]].concat(), "a valid holder"),
            ([&GOOD[..], &["9 Torn postgres 2.b"]].concat(), "despite its fence"),
            (GOOD[..6].to_vec(), "shows nothing"),
            (GOOD[1..].to_vec(), "no two readers"),
        ] {
            let found = verdict(&lines).unwrap_err().to_string();
            assert!(found.contains(complaint), "{found}");
        }
    }
}
