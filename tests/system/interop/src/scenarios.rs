use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use crate::{
    attempt::{Attempt, Holding},
    opponents::{Opponent, Readers},
};

/// Long enough to outlast every scenario that does not wait for its end.
const LONG: Duration = Duration::from_secs(60);
const SHORT: Duration = Duration::from_secs(3);

/// What an opponent and Tenure do to each other.
pub(crate) struct Scenario {
    pub(crate) name: &'static str,
    pub(crate) is_for: fn(&Opponent) -> bool,
    pub(crate) run: fn(&Meeting<'_>) -> Result<()>,
}

pub(crate) const SCENARIOS: &[Scenario] = &[
    Scenario { name: "keeps_tenure_out", is_for: |_| true, run: keeps_tenure_out },
    Scenario { name: "is_kept_out", is_for: |_| true, run: is_kept_out },
    Scenario {
        name: "dies_and_tenure_follows",
        is_for: |opponent| opponent.dies,
        run: dies_and_tenure_follows,
    },
    Scenario { name: "follows_when_tenure_dies", is_for: |_| true, run: follows_when_tenure_dies },
    Scenario {
        name: "expires_and_frees_nothing",
        is_for: |opponent| opponent.expires,
        run: expires_and_frees_nothing,
    },
    Scenario { name: "is_seen_to_lead", is_for: |opponent| opponent.leads, run: is_seen_to_lead },
    Scenario {
        name: "keeps_a_reader_out",
        is_for: |opponent| opponent.readers >= Readers::Excludes,
        run: |meeting| hand_over(&meeting.them, &meeting.our_reader),
    },
    Scenario {
        name: "waits_for_every_reader",
        is_for: |opponent| opponent.readers >= Readers::Excludes,
        run: waits_for_every_reader,
    },
    Scenario {
        name: "its_reader_keeps_a_writer_out",
        is_for: |opponent| opponent.readers >= Readers::Waits,
        run: |meeting| hand_over(&meeting.their_reader, &meeting.us),
    },
    Scenario {
        name: "its_reader_lets_a_reader_in",
        is_for: |opponent| opponent.readers >= Readers::Waits,
        run: |meeting| share(&meeting.their_reader, &meeting.our_reader),
    },
    Scenario {
        name: "its_reader_joins_a_reader",
        is_for: |opponent| opponent.readers == Readers::Shares,
        run: |meeting| share(&meeting.our_reader, &meeting.their_reader),
    },
];

/// Two that are after one lock.
pub(crate) struct Meeting<'a> {
    pub(crate) us: Client<'a>,
    pub(crate) them: Client<'a>,
    pub(crate) our_reader: Client<'a>,
    pub(crate) their_reader: Client<'a>,
    /// What `tenure leader` says, unless nobody leads.
    pub(crate) leader: Box<dyn Fn() -> Result<Option<String>> + 'a>,
}

/// How a client is started, with its term, and whether it may wait.
pub(crate) type Client<'a> = Box<dyn Fn(Duration, bool) -> Result<Attempt> + 'a>;

fn keeps_tenure_out(Meeting { us, them, .. }: &Meeting<'_>) -> Result<()> {
    let first = us(LONG, true)?.held()?;
    let before = token(&first)?;
    first.give_back()?;

    hand_over(them, us)?;

    let last = us(LONG, true)?.held()?;
    ensure!(token(&last)? > before, "the token did not rise: {before}, {:?}", last.token);
    last.give_back()
}

fn is_kept_out(Meeting { us, them, .. }: &Meeting<'_>) -> Result<()> {
    hand_over(us, them)
}

fn dies_and_tenure_follows(Meeting { us, them, .. }: &Meeting<'_>) -> Result<()> {
    them(SHORT, true)?.held()?.die();
    us(LONG, true)?.held()?.give_back()
}

fn follows_when_tenure_dies(Meeting { us, them, .. }: &Meeting<'_>) -> Result<()> {
    us(SHORT, true)?.held()?.die();
    them(LONG, true)?.held()?.give_back()
}

fn expires_and_frees_nothing(Meeting { us, them, .. }: &Meeting<'_>) -> Result<()> {
    let stale = them(SHORT, true)?.held()?;
    let ours = us(LONG, true)?.held()?;
    // It may complain that it had no lock to give back, and should.
    stale.end()?;
    them(LONG, false)?.busy()?;
    ours.give_back()
}

fn is_seen_to_lead(Meeting { them, leader, .. }: &Meeting<'_>) -> Result<()> {
    let leads = them(LONG, true)?.held()?;
    let seen = leader()?;
    ensure!(seen.as_ref().is_some_and(|seen| seen.ends_with(" them\n")), "{seen:?}");
    leads.give_back()?;
    let seen = leader()?;
    ensure!(seen.is_none(), "it still leads: {seen:?}");
    Ok(())
}

fn waits_for_every_reader(Meeting { our_reader, them, .. }: &Meeting<'_>) -> Result<()> {
    let (first, second) = (our_reader(LONG, true)?.held()?, our_reader(LONG, false)?.held()?);
    ensure!(token(&first)? < token(&second)?, "the second reader's token is not higher");
    first.give_back()?;
    them(LONG, false)?.busy()?;
    second.give_back()?;
    hand_over(our_reader, them)
}

/// While `one` has it, `other` gets it without waiting.
fn share(one: &Client<'_>, other: &Client<'_>) -> Result<()> {
    let holder = one(LONG, true)?.held()?;
    other(LONG, false)?.held()?.give_back()?;
    holder.give_back()
}

/// While `one` has it, `other` does not get it; then it does, and `one` does not.
#[expect(clippy::disallowed_methods, reason = "times a program's start, not a lease")]
fn hand_over(one: &Client<'_>, other: &Client<'_>) -> Result<()> {
    let holder = one(LONG, true)?.held()?;
    let started = Instant::now();
    other(LONG, false)?.busy()?;
    // Not every store shows who waits. After the time that the same program has just needed to be
    // refused, it has asked, and then it may ask again.
    let asking = started.elapsed();
    let mut waiter = other(LONG, true)?;
    waiter.still_waits(asking + Duration::from_secs(2))?;
    holder.give_back()?;
    let holder = waiter.held()?;
    one(LONG, false)?.busy()?;
    holder.give_back()
}

/// Ours always have one.
fn token(holding: &Holding) -> Result<u64> {
    let token = holding.token.unwrap_or_default();
    ensure!(token > 0, "no token");
    Ok(token)
}
