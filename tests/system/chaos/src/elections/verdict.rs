//! Checks the events that the leaders' commands reported.

use std::{fmt, time::Duration};

use anyhow::{Result, ensure};

use crate::{
    faults::Fault,
    log::{Act, Event},
    stores::TTL,
    verdict::token,
};

/// How soon after any fault a leader must have a successor.
const SUCCESSION: Duration = TTL.saturating_add(Duration::from_secs(1));

/// The summary of a run that passed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Verdict {
    leaders: usize,
    faults: usize,
    /// The longest time from a fault to the next leader.
    longest: Duration,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { leaders, faults, longest } = self;
        write!(
            f,
            "{leaders} leaders, {faults} of them deposed; the next after {longest:.1?} at most"
        )
    }
}

/// One run of the leader's command.
struct Command {
    /// Its token and its process ID.
    entry: String,
    token: u64,
    /// The times of its first and last events, in microseconds.
    first: u64,
    last: u64,
}

/// Checks that only one command ran at a time, that their tokens rose, and that a new one started
/// soon after each fault.
pub(crate) fn judge(faults: &[(u64, Fault)], events: &[(usize, Event)]) -> Result<Verdict> {
    let commands = commands(events)?;
    for pair in commands.windows(2) {
        let [before, after] = pair else { continue };
        let old = &before.entry;
        let new = &after.entry;
        ensure!(before.token != after.token, "two commands in one term: {old} and {new}");
        ensure!(before.token < after.token, "the fence went back: {new} after {old}");
        ensure!(before.last < after.first, "two commands at once: {old} and {new}");
    }

    let mut longest = Duration::ZERO;
    for &(at, fault) in faults {
        let next = commands.iter().map(|command| command.first).find(|&first| first > at);
        let took = next.map(|next| Duration::from_micros(next - at));
        ensure!(took.is_some_and(|took| took <= SUCCESSION), "{fault}: the next after {took:?}");
        longest = longest.max(took.unwrap_or_default());
    }
    Ok(Verdict { leaders: commands.len(), faults: faults.len(), longest })
}

/// Groups the events into commands, sorted by their start.
fn commands(events: &[(usize, Event)]) -> Result<Vec<Command>> {
    let mut commands: Vec<Command> = Vec::new();
    for &(_, Event { ref entry, micros, act, .. }) in events {
        match commands.iter_mut().rev().find(|command| command.entry == *entry) {
            Some(command) => command.last = command.last.max(micros),
            None => {
                ensure!(act == Act::Holds, "{entry} did not begin");
                let token = token(entry)?;
                commands.push(Command { entry: entry.clone(), token, first: micros, last: micros });
            }
        }
    }
    commands.sort_by_key(|command| command.first);
    Ok(commands)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;

    /// Judges commands, each given as its entry, start and end in seconds. A leader is killed at
    /// 10.
    fn verdict(commands: &[(&str, u64, u64)]) -> Result<Verdict, String> {
        let event = |act, entry: &&str, seconds| {
            (0, Event { micros: seconds * SECOND, ..Event::now(act, "-", entry) })
        };
        let events = commands.iter().flat_map(|(entry, first, last)| {
            [event(Act::Holds, entry, *first), event(Act::Writes, entry, *last)]
        });
        let faults = [(10 * SECOND, Fault::Kill { worker: 0 })];
        judge(&faults, &events.collect::<Vec<_>>()).map_err(|error| error.to_string())
    }

    #[test]
    fn successive_leaders_pass() {
        let longest = Duration::from_secs(4);
        assert_eq!(
            verdict(&[("7.100", 1, 10), ("9.50", 14, 20)]),
            Ok(Verdict { leaders: 2, faults: 1, longest })
        );
    }

    #[test]
    fn violations_are_detected() {
        for (successor, expected) in [
            (("7.50", 12, 20), "two commands in one term"),
            (("6.50", 12, 20), "the fence went back"),
            (("8.50", 10, 20), "two commands at once"),
            (("8.50", 15, 20), "killed: the next after Some(5s)"),
        ] {
            let found = verdict(&[("7.100", 1, 10), successor]).expect_err(expected);
            assert!(found.contains(expected), "{expected}: {found}");
        }
        let found = verdict(&[("7.100", 1, 10)]).expect_err("nobody followed");
        assert!(found.contains("the next after None"), "{found}");
    }
}
