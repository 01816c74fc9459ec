//! Leader election: campaigning, publishing a value, and observing the leader.

use anyhow::{Context as _, Result, ensure};
use tenure::{Election, Leader, Leadership, LockName, Observer, Store as _, Tenancy, Token};
use tenure_core::Failure;
use tenure_store::{LeaderRecord, StoreError};

use crate::{
    case::cases,
    fixture::{
        Fixture, acquire, acquire_raw, ensure_excludes, fresh_nonce, release, release_raw, within,
    },
};

cases![
    #[needs(Elections)]
    everybody_sees_who_leads_and_with_which_value,
    #[needs(Elections)]
    a_candidate_waits_and_takes_over_from_who_resigns,
    #[needs(Elections)]
    a_value_may_be_any_bytes,
    #[needs(Elections, Whole)]
    an_older_value_and_a_deposed_leader_are_refused,
    #[needs(Elections)]
    who_has_the_lock_and_shows_no_value_leads_nobody,
    #[needs(Elections, Process)]
    a_leader_that_is_killed_is_seen_no_more_and_followed,
    #[needs(Elections, Proxy)]
    a_leader_cut_off_is_seen_no_more_and_followed,
];

async fn everybody_sees_who_leads_and_with_which_value(fixture: &Fixture) -> Result<()> {
    let (one, other) = (election(fixture).await?, election(fixture).await?);
    let mut observers = [one.observe(), other.observe()];
    ensure!(other.leader().await?.is_none(), "nobody was elected yet");

    let leadership = elect(&one, "10.0.0.7:8080").await?;
    for observer in &mut observers {
        wait_for_leader(observer, leadership.token(), b"10.0.0.7:8080").await?;
    }

    leadership.proclaim("10.0.0.7:8081");
    for observer in &mut observers {
        wait_for_leader(observer, leadership.token(), b"10.0.0.7:8081").await?;
    }
    let leader = other.leader().await?.context("there is no leader")?;
    ensure!(is_leader(&leader, leadership.token(), b"10.0.0.7:8081"), "{leader:?}");

    resign(leadership).await?;
    for observer in &mut observers {
        wait_for_no_leader(observer).await?;
    }
    Ok(())
}

async fn a_candidate_waits_and_takes_over_from_who_resigns(fixture: &Fixture) -> Result<()> {
    let (one, other) = (election(fixture).await?, election(fixture).await?);
    let mut observer = one.observe();
    let first = elect(&one, "one").await?;
    let next = tokio::spawn(async move { elect(&other, "two").await });
    ensure_excludes(&first, one.lock()).await?;
    wait_for_leader(&mut observer, first.token(), b"one").await?;

    let before = first.token();
    resign(first).await?;
    let second = within("the next leader", next).await???;
    ensure!(second.token() > before, "{} after {before}", second.token());
    wait_for_leader(&mut observer, second.token(), b"two").await?;
    resign(second).await
}

async fn a_value_may_be_any_bytes(fixture: &Fixture) -> Result<()> {
    let election = election(fixture).await?;
    let mut observer = election.observe();
    let leadership = elect(&election, "").await?;
    wait_for_leader(&mut observer, leadership.token(), b"").await?;
    let every_byte: Vec<u8> = (0..=u8::MAX).collect();
    for value in [every_byte.repeat(16), b"\0".to_vec(), b" '\"\\\r\n ".to_vec(), Vec::new()] {
        leadership.proclaim(&value);
        wait_for_leader(&mut observer, leadership.token(), &value).await?;
    }
    resign(leadership).await
}

/// Sends the requests that the core's election machine would send (S32).
async fn an_older_value_and_a_deposed_leader_are_refused(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let leaders = client.leaders().context("no elections")?;
    let lock = LockName::new(fixture.name())?;
    let publish = async |nonce, token, edition, value: &str| {
        let leader = tenure_core::Leader { nonce, token, edition };
        leaders.proclaim(&lock, leader, value.as_bytes()).await
    };
    let published = async || -> Result<_> {
        let record = leaders.look(&lock).await?;
        Ok(record.map(|LeaderRecord { leader, value, .. }| (leader.token, value)))
    };

    let (first, second) = (fresh_nonce(), fresh_nonce());
    let token = acquire_raw(fixture, &client, first).await?;
    ensure!(published().await?.is_none(), "a value is visible before any was published");
    publish(first, token, 2, "newest").await?;
    // A request may be sent twice.
    publish(first, token, 2, "newest").await?;
    ensure_refusal(publish(first, token, 1, "older").await)?;
    ensure!(published().await? == Some((token, b"newest".to_vec())), "{:?}", published().await?);
    publish(first, token, 10, "").await?;
    ensure!(published().await? == Some((token, Vec::new())), "{:?}", published().await?);

    release_raw(fixture, &client, first).await?;
    ensure!(published().await?.is_none(), "a resigned leader's value is visible");
    ensure_refusal(publish(first, token, 11, "late").await)?;
    let next = acquire_raw(fixture, &client, second).await?;
    ensure!(
        published().await?.is_none(),
        "a resigned leader's value is visible under its successor"
    );
    publish(second, next, 1, "second").await?;
    ensure_refusal(publish(first, token, 12, "late").await)?;
    ensure!(published().await? == Some((next, b"second".to_vec())), "{:?}", published().await?);
    release_raw(fixture, &client, second).await
}

async fn who_has_the_lock_and_shows_no_value_leads_nobody(fixture: &Fixture) -> Result<()> {
    let election = election(fixture).await?;
    let leadership = elect(&election, "here").await?;
    wait_for_leader(&mut election.observe(), leadership.token(), b"here").await?;
    resign(leadership).await?;
    let guard = acquire(election.lock()).await?;
    let seen = election.leader().await?;
    ensure!(seen.is_none(), "{seen:?} before {}", guard.token());
    release(guard).await
}

async fn a_leader_that_is_killed_is_seen_no_more_and_followed(fixture: &Fixture) -> Result<()> {
    let election = Election::new(fixture.short_lock().await?)?;
    let mut observer = election.observe();
    let leader = within("the other process", fixture.other_leader("other")).await??;
    let first = leader.token();
    wait_for_leader(&mut observer, first, b"other").await?;

    leader.kill().await?;
    wait_for_no_leader(&mut observer).await?;

    let successor = elect(&election, "this").await?;
    ensure!(successor.token() > first, "{} after {first}", successor.token());
    wait_for_leader(&mut observer, successor.token(), b"this").await?;
    resign(successor).await
}

async fn a_leader_cut_off_is_seen_no_more_and_followed(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let cut_off = Election::new(fixture.short_lock_of(client)?)?;
    let other = Election::new(fixture.short_lock().await?)?;
    let mut cut_off_observer = cut_off.observe();
    let mut observer = other.observe();
    let first = elect(&cut_off, "first").await?;
    wait_for_leader(&mut cut_off_observer, first.token(), b"first").await?;
    wait_for_leader(&mut observer, first.token(), b"first").await?;

    proxies.swallow(true);
    // An observer that cannot reach the store reports no leader, as the leader's lease has ended.
    wait_for_no_leader(&mut cut_off_observer).await?;
    within("the loss", first.lost()).await?;
    if fixture.traits().tenancy == Tenancy::Session {
        proxies.cut();
    }

    let second = elect(&other, "second").await?;
    wait_for_leader(&mut observer, second.token(), b"second").await?;
    resign(second).await
}

/// Returns the case's election on a new client.
async fn election(fixture: &Fixture) -> Result<Election> {
    Ok(Election::new(fixture.lock().await?)?)
}

async fn elect(election: &Election, value: &str) -> Result<Leadership> {
    Ok(within("the election", election.campaign(value)).await??)
}

async fn resign(leadership: Leadership) -> Result<()> {
    within("the resignation", leadership.resign()).await?;
    Ok(())
}

/// Waits until `observer` reports this leader. It may first report others, or none.
async fn wait_for_leader(observer: &mut Observer, token: Token, value: &[u8]) -> Result<()> {
    let seen = async {
        while !observer.changed().await.is_some_and(|leader| is_leader(&leader, token, value)) {}
    };
    within(&format!("{} to be seen", value.escape_ascii()), seen).await
}

async fn wait_for_no_leader(observer: &mut Observer) -> Result<()> {
    within("nobody to lead", async { while observer.changed().await.is_some() {} }).await
}

fn is_leader(leader: &Leader, token: Token, value: &[u8]) -> bool {
    leader.token == token && leader.value == value
}

fn ensure_refusal(answer: Result<(), StoreError>) -> Result<()> {
    match answer {
        Err(error) if matches!(error.failure(), Failure::Refused { .. }) => Ok(()),
        answer => anyhow::bail!("{answer:?} instead of a refusal"),
    }
}
