//! The scenarios in which Tenure and an opponent contend for one lock.
//!
//! Each is named for what the opponent does: in `keeps_tenure_out`, the opponent keeps Tenure out.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::{
    client::{Client, Holder, IfBusy},
    opponents::{Opponent, Readers},
};

/// A TTL that outlasts every scenario.
const LONG_TTL: Duration = Duration::from_secs(60);

/// The TTL of a lease whose expiry a scenario waits for.
const SHORT_TTL: Duration = Duration::from_secs(3);

/// One test, which runs for each opponent that it applies to.
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) applies_to: fn(&Opponent) -> bool,
    pub(crate) run: fn(&Clients<'_>) -> Result<()>,
}

/// Tenure's and an opponent's clients of the same lock.
pub(crate) struct Clients<'a> {
    /// Tenure's exclusive lock.
    pub(crate) ours: Client<'a>,
    /// The opponent's exclusive lock.
    pub(crate) theirs: Client<'a>,
    pub(crate) our_reader: Client<'a>,
    pub(crate) their_reader: Client<'a>,
    /// Returns the output of `tenure leader`, or `None` if there is no leader.
    pub(crate) leader: Box<dyn Fn() -> Result<Option<String>> + 'a>,
}

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario { name: "keeps_tenure_out", applies_to: |_| true, run: keeps_tenure_out },
    Scenario { name: "is_kept_out", applies_to: |_| true, run: is_kept_out },
    Scenario {
        name: "dies_and_tenure_follows",
        applies_to: |opponent| opponent.is_freed_on_kill,
        run: dies_and_tenure_follows,
    },
    Scenario {
        name: "follows_when_tenure_dies",
        applies_to: |_| true,
        run: follows_when_tenure_dies,
    },
    Scenario {
        name: "expires_and_frees_nothing",
        applies_to: |opponent| opponent.expires,
        run: expires_and_frees_nothing,
    },
    Scenario {
        name: "is_seen_to_lead",
        applies_to: |opponent| opponent.is_election,
        run: is_seen_to_lead,
    },
    Scenario {
        name: "keeps_a_reader_out",
        applies_to: |opponent| opponent.readers >= Readers::Excludes,
        run: |clients| check_hand_off(&clients.theirs, &clients.our_reader),
    },
    Scenario {
        name: "waits_for_every_reader",
        applies_to: |opponent| opponent.readers >= Readers::Excludes,
        run: waits_for_every_reader,
    },
    Scenario {
        name: "its_reader_keeps_a_writer_out",
        applies_to: |opponent| opponent.readers >= Readers::Waits,
        run: |clients| check_hand_off(&clients.their_reader, &clients.ours),
    },
    Scenario {
        name: "its_reader_lets_a_reader_in",
        applies_to: |opponent| opponent.readers >= Readers::Waits,
        run: |clients| check_sharing(&clients.their_reader, &clients.our_reader),
    },
    Scenario {
        name: "its_reader_joins_a_reader",
        applies_to: |opponent| opponent.readers == Readers::Shares,
        run: |clients| check_sharing(&clients.our_reader, &clients.their_reader),
    },
];

/// Tenure waits for the opponent, and its tokens keep rising across the opponent's grant.
fn keeps_tenure_out(Clients { ours, theirs, .. }: &Clients<'_>) -> Result<()> {
    let first = ours.acquire(LONG_TTL)?;
    let before = token(&first)?;
    first.release()?;

    check_hand_off(theirs, ours)?;

    let last = ours.acquire(LONG_TTL)?;
    ensure!(token(&last)? > before, "the token did not rise: {before}, {:?}", last.token);
    last.release()
}

/// The opponent waits for Tenure.
fn is_kept_out(Clients { ours, theirs, .. }: &Clients<'_>) -> Result<()> {
    check_hand_off(ours, theirs)
}

/// Tenure gets the lock of an opponent that was killed.
fn dies_and_tenure_follows(Clients { ours, theirs, .. }: &Clients<'_>) -> Result<()> {
    theirs.acquire(SHORT_TTL)?.kill();
    ours.acquire(LONG_TTL)?.release()
}

/// The opponent gets the lock of a `tenure` that was killed.
fn follows_when_tenure_dies(Clients { ours, theirs, .. }: &Clients<'_>) -> Result<()> {
    ours.acquire(SHORT_TTL)?.kill();
    theirs.acquire(LONG_TTL)?.release()
}

/// The opponent's late release of an expired lease does not free Tenure's lock.
fn expires_and_frees_nothing(Clients { ours, theirs, .. }: &Clients<'_>) -> Result<()> {
    let expired = theirs.acquire(SHORT_TTL)?;
    let holder = ours.acquire(LONG_TTL)?;

    // The exit status is ignored: the opponent may rightly report that it no longer had the lock.
    expired.finish()?;
    theirs.expect_busy(LONG_TTL)?;
    holder.release()
}

/// `tenure leader` shows the opponent's value, `them`, for as long as the opponent leads.
fn is_seen_to_lead(Clients { theirs, leader, .. }: &Clients<'_>) -> Result<()> {
    let holder = theirs.acquire(LONG_TTL)?;
    let seen = leader()?;
    ensure!(seen.as_ref().is_some_and(|seen| seen.ends_with(" them\n")), "{seen:?}");

    holder.release()?;
    let seen = leader()?;
    ensure!(seen.is_none(), "the opponent still leads: {seen:?}");
    Ok(())
}

/// The opponent's exclusive lock stays busy until the last of Tenure's readers has released.
fn waits_for_every_reader(Clients { our_reader, theirs, .. }: &Clients<'_>) -> Result<()> {
    let first = our_reader.acquire(LONG_TTL)?;
    let second = our_reader.acquire_at_once(LONG_TTL)?;
    ensure!(token(&first)? < token(&second)?, "the second reader's token is not higher");

    first.release()?;
    theirs.expect_busy(LONG_TTL)?;
    second.release()?;
    check_hand_off(our_reader, theirs)
}

/// Checks that `second` gets the lock without waiting while `first` holds it.
fn check_sharing(first: &Client<'_>, second: &Client<'_>) -> Result<()> {
    let holder = first.acquire(LONG_TTL)?;
    second.acquire_at_once(LONG_TTL)?.release()?;
    holder.release()
}

/// Checks that `second` waits while `first` holds the lock, gets it when `first` releases, and then
/// excludes `first`.
#[expect(clippy::disallowed_methods, reason = "times a program's start, not a lease")]
fn check_hand_off(first: &Client<'_>, second: &Client<'_>) -> Result<()> {
    let holder = first.acquire(LONG_TTL)?;
    let started = Instant::now();
    second.expect_busy(LONG_TTL)?;
    let time_to_request = started.elapsed();

    // Not every store shows its waiters. So allow the time that the same program has just needed to
    // be refused, and some more for it to try again.
    let mut waiter = second.start(LONG_TTL, IfBusy::Wait)?;
    waiter.expect_waiting(time_to_request + Duration::from_secs(2))?;

    holder.release()?;
    let holder = waiter.expect_held()?;
    first.expect_busy(LONG_TTL)?;
    holder.release()
}

/// Returns the token of one of Tenure's holders, which always have one.
fn token(holder: &Holder) -> Result<u64> {
    let token = holder.token.unwrap_or_default();
    ensure!(token > 0, "no token");
    Ok(token)
}
