//! The options that change how scenarios are generated and checked.

use std::fmt;

use crate::{
    clock::SECONDS,
    scenario::{Faults, Scenario},
};

/// The fault profile. Several profiles break an assumption on purpose, to show that the checks
/// detect it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum Profile {
    /// Each seed has a random subset of the faults, at random rates; one in sixteen has none.
    #[default]
    Swarm,
    /// Clients' clocks are as slow as the bound allows, there is no margin, and partitions make
    /// leases expire. The time guarantee must hold.
    DriftAtBound,
    /// Like `DriftAtBound`, but one part per million slower. Holders must overlap (S1), or outlast
    /// their lease in the store (S2).
    DriftBeyondBound,
    /// New holders read without installing their token. A stale write is accepted (S18).
    NoInstall,
    /// Nodes lose their data and vote again immediately. Tokens repeat (S13).
    Amnesia,
    /// Nodes lose their data and stay down for longer than any TTL. Mutual exclusion holds, but
    /// token order does not (S13).
    DelayedRestart,
    /// The resource loses its fence when it restarts, and then accepts stale tokens (S17, S18).
    ResourceLosesFence,
    /// Two hosts draw the same entropy, as a machine and its clone may. Both hold at once (S1).
    Clones,
    /// A token is the greater of the counter plus one and the store's time in microseconds, and the
    /// store often loses its data. Tokens keep rising (S13).
    ClockTokens,
    /// The same, but the store's clock is behind the last token after it has lost its data. Tokens
    /// go back (S13).
    ClockTokensBehind,
    /// The same as `ClockTokens`, but one client only increments the counter. Tokens go back (S13).
    ClockTokensMixed,
}

impl Profile {
    /// The command-line flag of each profile.
    pub const FLAGS: [(&str, Self); 10] = [
        ("--drift-at-bound", Self::DriftAtBound),
        ("--drift-beyond", Self::DriftBeyondBound),
        ("--no-install", Self::NoInstall),
        ("--amnesia", Self::Amnesia),
        ("--delayed-restart", Self::DelayedRestart),
        ("--gate-forgets", Self::ResourceLosesFence),
        ("--clones", Self::Clones),
        ("--clock-tokens", Self::ClockTokens),
        ("--clock-behind", Self::ClockTokensBehind),
        ("--clock-mixed", Self::ClockTokensMixed),
    ];
}

/// Options for generating and checking runs. `Display` prints them as command-line flags.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Settings {
    /// Which faults are injected.
    pub profile: Profile,
    /// Skips the checks of deadline arithmetic (S3) and of configuration limits. A wrong deadline
    /// then fails only if it causes harm, such as an overlap of two holders.
    pub outcomes_only: bool,
    /// The maximum number of clients.
    pub clients: Option<usize>,
    /// The maximum duration of fault injection, in seconds.
    pub seconds: Option<u64>,
    /// Faults that are switched off.
    pub without: Without,
}

impl Settings {
    /// Reduces the scenario's clients, duration and faults as these settings demand.
    pub(crate) fn limit(self, scenario: &mut Scenario) {
        if let Some(clients) = self.clients {
            scenario.clients.truncate(clients.max(2));
        }
        if let Some(seconds) = self.seconds {
            scenario.faults_stop_at = scenario.faults_stop_at.min(seconds * SECONDS);
        }
        for (number, (_, switch_off)) in SWITCHES.iter().enumerate() {
            if self.without.has(number) {
                switch_off(&mut scenario.faults);
            }
        }
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (flag, profile) in Profile::FLAGS {
            if profile == self.profile {
                write!(f, " {flag}")?;
            }
        }
        if self.outcomes_only {
            f.write_str(" --by-harm-alone")?;
        }
        if let Some(clients) = self.clients {
            write!(f, " --clients {clients}")?;
        }
        if let Some(seconds) = self.seconds {
            write!(f, " --seconds {seconds}")?;
        }
        if self.without != Without::default() {
            write!(f, " --without {}", self.without)?;
        }
        Ok(())
    }
}

/// A set of faults, written as a comma-separated list of names. Bit `n` stands for the fault at
/// index `n` of `SWITCHES`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Without(u32);

impl Without {
    /// Returns a one-element set for each fault.
    pub(crate) fn each() -> impl Iterator<Item = Self> {
        (0..SWITCHES.len()).map(|number| Self(1 << number))
    }

    /// Returns the union of both sets.
    pub(crate) fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// Returns whether the set contains the fault at this index of `SWITCHES`.
    fn has(self, number: usize) -> bool {
        (self.0 >> number) & 1 == 1
    }

    /// Parses a comma-separated list of fault names.
    ///
    /// # Errors
    ///
    /// A name is unknown. The message lists the valid names.
    pub fn parse(names: &str) -> Result<Self, String> {
        names.split(',').try_fold(Self::default(), |set, name| {
            match SWITCHES.iter().position(|(known, _)| *known == name) {
                Some(number) => Ok(set.and(Self(1 << number))),
                None => {
                    let known: Vec<_> = SWITCHES.iter().map(|(name, _)| *name).collect();
                    Err(format!("unknown fault {name}; expected one of {}", known.join(", ")))
                }
            }
        })
    }
}

impl fmt::Display for Without {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = SWITCHES.iter().enumerate().filter(|(number, _)| self.has(*number));
        let names: Vec<_> = names.map(|(_, (name, _))| *name).collect();
        f.write_str(&names.join(","))
    }
}

type Switch = (&'static str, fn(&mut Faults));

/// Each fault's name for `--without`, and the function that disables it.
const SWITCHES: [Switch; 27] = [
    ("loss", |faults| faults.loss = 0),
    ("duplicates", |faults| faults.duplicate = 0),
    ("delay", |faults| faults.slow = 0),
    ("hint-loss", |faults| faults.hint_loss = 0),
    ("not-sent", |faults| faults.not_sent = 0),
    ("refusals", |faults| faults.refused = 0),
    ("misdelivery", |faults| faults.misdelivered = 0),
    ("garbling", |faults| faults.garbled = 0),
    ("early-exchange", |faults| faults.early_exchange = 0),
    ("late-timers", |faults| faults.late_wake = 0),
    ("undrained", |faults| faults.undrained = 0),
    ("pauses", |faults| faults.pause_every = 0),
    ("stalls", |faults| faults.stall_every = 0),
    ("partitions", |faults| faults.partition_every = 0),
    ("crashes", |faults| faults.crash_every = 0),
    ("lock-outs", |faults| faults.locked_out_every = 0),
    ("clocks-back", |faults| faults.clock_back_every = 0),
    ("clocks-ahead", |faults| faults.clock_ahead_every = 0),
    ("rate-changes", |faults| faults.rate_change_every = 0),
    ("broken-connections", |faults| faults.break_every = 0),
    ("flushes", |faults| faults.flush_every = 0),
    ("spurious-hints", |faults| faults.spurious_hint_every = 0),
    ("term-changes", |faults| faults.ttl_change_every = 0),
    ("node-crashes", |faults| faults.node_crash_every = 0),
    ("amnesia", |faults| faults.amnesia_every = 0),
    ("failovers", |faults| faults.failover_every = 0),
    ("gate-restarts", |faults| faults.resource_restart_every = 0),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fault_sets_round_trip_through_text() {
        for set in Without::each() {
            assert_eq!(Without::parse(&set.to_string()), Ok(set));
        }
        let all = Without::each().fold(Without::default(), Without::and);
        assert_eq!(Without::parse(&all.to_string()), Ok(all));
        assert!(Without::parse("unknown").is_err());
    }
}
