//! Keeps a restarted server from granting a lock that it has forgotten, and whose holder still runs.
//!
//! Run [`check`] before a connection's first acquire. Then ask [`Run::hold_back`] before each request
//! for which [`requested_ttl`] has a value. When a connection ends, holders should
//! [renew soon](tenure_core::Lease::renew_soon), so that they learn of a loss in that time.
//!
//! The key `__tenure:1:run` has the `run_id` of the server, without a TTL. A client that finds another
//! there, or that knew another, stores the present one followed by ` restarted`. That mark stays until
//! the next restart. A server without the key looks new, so the first client only stores the ID.
//!
//! The check does not apply to a cluster, a primary that Sentinels name, a RedLock or a REST API.

use core::time::Duration;

use tenure_core::{Failure, RequestKind};

use super::{
    Answer, Arg, Ask, Command, Conversation, Script, Step,
    conversation::{number, raw_fields},
    settings::Settings,
};

/// Why an acquire is held back.
pub const HELD_BACK: &str = "the server has restarted, and may have forgotten locks that are still \
    held: acquires wait until it has run for their TTL or 30s, unless appendfsync is always";

/// The uptime after which nothing is held back. A longer wait would cost more than a clean restart
/// may, and holders that can reach the server have renewed by then.
pub const LONGEST_HOLD: Duration = Duration::from_secs(30);

const KEY: &str = "__tenure:1:run";

/// Starts to compare the server's run with the stored one, and with the one that this client `knew`.
/// The reply is `None` if the server hides its run, or is in a cluster.
///
/// Pass each command through [`Namespace::apply`](super::Namespace::apply), as usual.
#[must_use]
pub fn check(knew: Option<RunId>) -> (Conversation<'static, Check>, Step<'static, Option<Run>>) {
    Conversation::run(command(knew), Check)
}

/// Returns the TTL that `request` asks for, if it may start a lease.
#[must_use]
pub const fn requested_ttl(request: RequestKind) -> Option<Duration> {
    if let RequestKind::Acquire { term, .. }
    | RequestKind::Enqueue { term, .. }
    | RequestKind::Claim { term, .. } = request
    {
        Some(term)
    } else {
        None
    }
}

/// Returns the failure of a request that is held back for the time `left`.
#[must_use]
pub const fn failure(left: Duration) -> Failure {
    Failure::Refused { permanent: false, retry_after: Some(left) }
}

/// The start of a server's `run_id`, which is random and changes at each restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RunId(u64);

impl RunId {
    const DIGITS: usize = 16;

    /// Parses the field `run_id` of `INFO`.
    #[must_use]
    pub fn read(text: &[u8]) -> Option<Self> {
        let mut id = 0;
        for &digit in text.get(..Self::DIGITS)? {
            id = id << 4 | u64::from(char::from(digit).to_digit(16)?);
        }
        Some(Self(id))
    }
}

/// One life of a server, from its start to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Run {
    /// Pass it to the next connection's [`check`].
    pub id: RunId,
    /// A lower bound for the server's uptime when it replied.
    pub uptime: Duration,
    /// Whether the server is known to have had an earlier life.
    pub is_restarted: bool,
}

impl Run {
    /// Returns how much longer to hold back a request for `ttl`, if at all. `elapsed` is the time since
    /// the reply to the check.
    #[must_use]
    pub fn hold_back(
        &self,
        settings: &Settings,
        elapsed: Duration,
        ttl: Duration,
    ) -> Option<Duration> {
        if !self.is_restarted || settings.keeps_every_write() {
            return None;
        }

        // The arithmetic of `Duration` would link the code for a panic.
        let uptime = self.uptime.as_micros().saturating_add(elapsed.as_micros());
        let left = ttl.min(LONGEST_HOLD).as_micros().saturating_sub(uptime);
        u64::try_from(left).ok().filter(|left| *left > 0).map(Duration::from_micros)
    }
}

/// The request that [`check`] starts.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Check;

impl Ask for Check {
    type Reply = Option<Run>;

    fn read(&self, answer: Answer<'_>) -> Option<Option<Run>> {
        let Answer::Text(text) = answer else { return None };
        let (is_restarted, id, uptime) = match raw_fields(text) {
            (b"skipped", None, None) => return Some(None),
            (b"running", Some(id), Some(uptime)) => (false, id, uptime),
            (b"restarted", Some(id), Some(uptime)) => (true, id, uptime),
            _ => return None,
        };
        let uptime = Duration::from_millis(number(uptime)?);
        Some(Some(Run { id: RunId::read(id)?, uptime, is_restarted }))
    }
}

pub(super) fn command(knew: Option<RunId>) -> Command<'static> {
    let keys = [Arg::from(KEY)];
    let mut command = match knew {
        Some(RunId(id)) => Command::run(Script::RESTART, keys, [Arg::hex(id.to_be_bytes())]),
        None => Command::run(Script::RESTART, keys, []),
    };
    // It runs once on a connection, and a server that has restarted has no scripts.
    command.include_script();
    command
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::settings::Query;

    const fn seconds(count: u64) -> Duration {
        Duration::from_secs(count)
    }

    fn run(reply: &str) -> Run {
        Check.read(Answer::Text(reply.as_bytes())).unwrap().unwrap()
    }

    #[test]
    fn an_acquire_waits_until_the_uptime_reaches_its_ttl_or_30_seconds() {
        let run = run("restarted 00000000000000ab 2000");
        let left =
            |elapsed, ttl| run.hold_back(&Settings::default(), seconds(elapsed), seconds(ttl));

        assert_eq!(left(0, 2), None);
        assert_eq!(left(0, 10), Some(seconds(8)));
        assert_eq!(left(7, 10), Some(seconds(1)));
        assert_eq!(left(8, 10), None);
        assert_eq!(left(0, 3_600), Some(seconds(28)));
    }

    #[test]
    fn nothing_waits_on_a_new_server_or_on_one_that_keeps_every_write() {
        let mut settings = Settings::default();
        let left = |reply, settings| run(reply).hold_back(&settings, seconds(0), seconds(9));
        assert_eq!(left("running 00000000000000ab 0", settings), None);

        settings.read_text(Query::AppendFsync, b"always");
        assert_eq!(left("restarted 00000000000000ab 0", settings), Some(seconds(9)));
        settings.read_text(Query::Info, b"aof_enabled:1");
        assert_eq!(left("restarted 00000000000000ab 0", settings), None);
    }

    #[test]
    fn only_the_scripts_replies_are_read() {
        assert_eq!(Check.read(Answer::Text(b"skipped")), Some(None));
        for reply in ["", "running", "running ab 0", "restarted 00000000000000ab x", "granted 1"] {
            assert_eq!(Check.read(Answer::Text(reply.as_bytes())), None, "{reply}");
        }
    }
}
