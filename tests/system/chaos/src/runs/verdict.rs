//! Checks the runs against the guarantees in the stores' documentation, and reports what each
//! operation cost.

use std::{fmt, ops::Range, time::Duration};

use super::history::{Exit, Job, Lock, Run};
use crate::{
    log::{Act, Event},
    verdict::exclusive,
};

/// How much longer than the outage the lock should be unavailable at most. This depends on the
/// machine's speed, so it is reported and not asserted.
const AIM: Duration = Duration::from_secs(5);

/// On a busy machine, a restart may take longer than this. The ZooKeeper client's next attempt to
/// reconnect then comes after 20 s, which is more than the long job's lease has left.
const SURVIVABLE_RESTART: Duration = Duration::from_secs(10);

/// The command's exit codes for a store that refuses it, and for a lost lock.
const UNAVAILABLE: i32 = 69;
const LOST: i32 = 70;

/// The time from the start of one operation to that of the next.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Period {
    pub(crate) name: &'static str,
    pub(crate) excuse: Option<Excuse>,
    pub(crate) start: u64,
    pub(crate) outage: Duration,
    /// An asynchronous replica was promoted, so the short lock's latest grants may be lost.
    pub(crate) may_lose: bool,
}

/// Why the store's documentation allows some failures in a period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Excuse {
    /// Leases may expire if it takes too long.
    Restart,
    /// New runs are refused until their password file has changed.
    NewPassword,
    /// Session locks are lost with their connections.
    EndedSessions,
}

impl Period {
    pub(crate) fn quiet(start: u64) -> Self {
        Self { name: "none", excuse: None, start, outage: Duration::ZERO, may_lose: false }
    }

    fn has_overrun(&self) -> bool {
        self.excuse == Some(Excuse::Restart) && self.outage > SURVIVABLE_RESTART
    }
}

#[derive(Debug)]
pub(crate) struct Verdict {
    period: Period,
    /// The longest time between the starts of two short jobs.
    longest_gap: Duration,
    /// The failures that must not happen.
    pub(crate) findings: Vec<Finding>,
    /// The failures that the store's documentation allows during this operation.
    allowed: Vec<Finding>,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Overlap(String),
    TokenWentBack(String),
    /// A run failed after its job had started.
    Stopped(String),
    /// A run gave up before its job started.
    NotStarted(String),
    /// A job ended, and its run left the lock to expire or found it gone.
    NotReleased(String),
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Overlap(text) => write!(f, "{text}"),
            Self::TokenWentBack(text) => write!(f, "the token did not rise: {text}"),
            Self::Stopped(text) => write!(f, "a job was stopped: {text}"),
            Self::NotStarted(text) => write!(f, "a job was not started: {text}"),
            Self::NotReleased(text) => write!(f, "a lock was not released: {text}"),
        }
    }
}

/// Judges each period. The last one lasts until `end`.
pub(crate) fn judge(periods: &[Period], runs: &[Run], end: u64) -> Vec<Verdict> {
    let ends = periods.iter().skip(1).map(|next| next.start).chain([end]);
    periods
        .iter()
        .zip(ends)
        .map(|(&period, end)| judge_one(period, period.start..end, runs))
        .collect()
}

/// Formats the verdicts as a table, with one row for each operation.
pub(crate) fn table(verdicts: &[Verdict]) -> String {
    let row = |verdict: &Verdict| {
        let Verdict { period, longest_gap, findings, allowed } = verdict;
        let count =
            |like: fn(&&Finding) -> bool| findings.iter().chain(allowed).filter(like).count();
        let aim = if period.has_overrun() {
            "OVERRAN"
        } else if *longest_gap <= period.outage + AIM {
            "met"
        } else {
            "MISSED"
        };
        format!(
            "  {:16} {:5.1} s {:9.1} s {:>7} {:8} {:12} {:13} {:>8}\n",
            period.name,
            period.outage.as_secs_f64(),
            longest_gap.as_secs_f64(),
            aim,
            count(|finding| matches!(finding, Finding::Stopped(_))),
            count(|finding| matches!(finding, Finding::NotStarted(_))),
            count(|finding| matches!(finding, Finding::NotReleased(_))),
            if count(|finding| matches!(finding, Finding::Overlap(_))) > 0 { "yes" } else { "no" },
        )
    };
    let head = "  operation         outage longest gap     aim  stopped  not started  not released  overlap\n";
    verdicts.iter().map(row).fold(head.to_owned(), |table, row| table + &row)
}

/// Returns the first few findings, one on each line.
pub(crate) fn complaints(verdict: &Verdict) -> String {
    let line = |finding| format!("{}: {finding}\n", verdict.period.name);
    verdict.findings.iter().take(4).map(line).collect()
}

fn judge_one(period: Period, time: Range<u64>, runs: &[Run]) -> Verdict {
    let longest_gap = longest_gap(&jobs(runs, Lock::Short), &time);
    let mut verdict = Verdict { period, longest_gap, findings: Vec::new(), allowed: Vec::new() };
    let mut add = |finding, is_allowed| {
        if is_allowed {
            verdict.allowed.push(finding);
        } else {
            verdict.findings.push(finding);
        }
    };
    for lock in [Lock::Long, Lock::Short] {
        // The long job's grant was replicated long ago.
        let may_lose = period.may_lose && lock == Lock::Short;
        let may_expire =
            may_lose || period.has_overrun() || period.excuse == Some(Excuse::EndedSessions);

        let jobs = jobs(runs, lock);
        if let Some(overlap) = overlap(&jobs, &time) {
            add(overlap, may_lose);
        }
        for pair in jobs.windows(2) {
            let [old, new] = pair else { continue };
            if time.contains(&new.first) && old.last < new.first && old.token >= new.token {
                add(Finding::TokenWentBack(format!("{} after {}", new.token, old.token)), false);
            }
        }

        for run in runs.iter().filter(|run| run.lock == lock) {
            let Some(Exit { at, code, released, message }) = &run.exit else { continue };
            if (*code == Some(0) && *released) || !time.contains(at) {
                continue;
            }
            let status = code.map_or_else(|| "a signal".to_owned(), |code| format!("exit {code}"));
            let text = format!("{}, {status}: {message}", lock.name());
            if *code == Some(0) {
                add(Finding::NotReleased(text), may_expire);
            } else if run.job.is_some() {
                add(Finding::Stopped(text), may_expire && *code == Some(LOST));
            } else {
                // A run that does not hold the lock yet reports a wrong password at once.
                let has_old_password = period.excuse == Some(Excuse::NewPassword)
                    && Duration::from_micros(at - period.start) < period.outage + AIM;
                add(Finding::NotStarted(text), has_old_password && *code == Some(UNAVAILABLE));
            }
        }
    }
    verdict
}

/// Returns the jobs under `lock`, in the order of their starts.
fn jobs(runs: &[Run], lock: Lock) -> Vec<&Job> {
    let mut jobs: Vec<_> =
        runs.iter().filter(|run| run.lock == lock).filter_map(|run| run.job.as_ref()).collect();
    jobs.sort_by_key(|job| job.first);
    jobs
}

fn overlap(jobs: &[&Job], time: &Range<u64>) -> Option<Finding> {
    let alive = jobs.iter().filter(|job| job.first < time.end && job.last >= time.start);
    let events = alive.flat_map(|job| {
        [job.first, job.last]
            .map(|micros| (0, Event { micros, ..Event::now(Act::Valid, "-", &job.entry) }))
    });
    let checked = exclusive(&events.collect::<Vec<_>>(), &(0..0));
    checked.err().map(|error| Finding::Overlap(error.to_string()))
}

/// A gap belongs to the period in which it ends. One that never ends lasts until the period does.
fn longest_gap(jobs: &[&Job], time: &Range<u64>) -> Duration {
    let closed = jobs.windows(2).filter(|pair| time.contains(&pair[1].first));
    let open = jobs.last().map(|job| time.end.saturating_sub(job.first));
    let longest = closed.map(|pair| pair[1].first - pair[0].first).chain(open).max();
    Duration::from_micros(longest.unwrap_or(time.end - time.start))
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000;

    /// Returns a run whose job lasts for this range of seconds, and which then exits with `code`.
    fn ran(lock: Lock, token: u64, seconds: Range<u64>, code: i32) -> Run {
        let first = seconds.start * SECOND;
        let last = seconds.end * SECOND;
        let job = Job { entry: format!("{token}.{first}"), token, first, last };
        let exit = Exit { at: last, code: Some(code), released: true, message: String::new() };
        Run { lock, job: Some(job), renewed: None, exit: Some(exit) }
    }

    fn gave_up(second: u64, code: i32) -> Run {
        Run { job: None, ..ran(Lock::Short, 0, second..second, code) }
    }

    /// Judges an operation from second 10 to 30, with an outage of 5 s.
    fn verdict(excuse: Option<Excuse>, may_lose: bool, runs: &[Run]) -> Verdict {
        let name = "operation";
        let outage = Duration::from_secs(5);
        let periods =
            [Period::quiet(0), Period { name, excuse, start: 10 * SECOND, outage, may_lose }];
        judge(&periods, runs, 30 * SECOND).remove(1)
    }

    #[test]
    fn the_longest_gap_includes_one_that_began_earlier_or_never_ends() {
        let gap = |starts: &[u64]| {
            let runs: Vec<_> = starts.iter().map(|&at| ran(Lock::Short, at, at..at, 0)).collect();
            let verdict = verdict(None, false, &runs);
            assert_eq!(verdict.findings, []);
            verdict.longest_gap.as_secs()
        };
        assert_eq!(gap(&[9, 21, 25, 29]), 12);
        assert_eq!(gap(&[9, 11]), 19);
    }

    #[test]
    fn each_broken_promise_is_found_unless_the_page_allows_it() {
        use Lock::{Long, Short};
        let mut unreleased = ran(Short, 1, 9..12, 0);
        unreleased.exit.as_mut().unwrap().released = false;
        for (runs, complaint, is_allowed_after_a_loss) in [
            (vec![ran(Short, 1, 9..12, 0), ran(Short, 2, 11..13, 0)], "two held the lock", true),
            (vec![ran(Long, 1, 1..12, 0), ran(Long, 2, 11..13, 0)], "two held the lock", false),
            (vec![ran(Short, 2, 8..9, 0), ran(Short, 2, 11..13, 0)], "did not rise", false),
            (vec![ran(Short, 1, 9..12, LOST)], "was stopped", true),
            (vec![ran(Short, 1, 9..12, 71)], "was stopped", false),
            (vec![ran(Long, 1, 1..12, LOST)], "was stopped", false),
            (vec![gave_up(12, UNAVAILABLE)], "was not started", false),
            (vec![unreleased], "was not released", true),
        ] {
            let found = complaints(&verdict(None, false, &runs));
            assert!(found.contains(complaint), "{complaint}: {found}");
            let after_a_loss = verdict(None, true, &runs);
            assert_eq!(after_a_loss.findings.is_empty(), is_allowed_after_a_loss, "{found}");
        }
    }

    #[test]
    fn an_ended_session_excuses_a_stopped_job_but_no_overlap() {
        let findings = |runs| verdict(Some(Excuse::EndedSessions), false, runs).findings.len();
        let runs = [ran(Lock::Long, 1, 1..12, LOST), ran(Lock::Long, 2, 11..13, 0)];
        assert_eq!(findings(&runs[..1]), 0);
        assert_eq!(findings(&runs), 1);
    }

    #[test]
    fn a_run_may_be_refused_only_while_its_password_is_out_of_date() {
        let findings = |run| verdict(Some(Excuse::NewPassword), false, &[run]).findings.len();
        assert_eq!(findings(gave_up(12, UNAVAILABLE)), 0);
        assert_eq!(findings(gave_up(25, UNAVAILABLE)), 1);
        assert_eq!(findings(gave_up(12, 75)), 1);
        assert_eq!(findings(ran(Lock::Long, 1, 1..12, LOST)), 1);
    }
}
