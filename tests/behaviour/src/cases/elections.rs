use anyhow::{Context as _, Result, ensure};
use tenure::{Election, Leader, Leadership, LockName, Observer, Store as _, Tenancy, Token};
use tenure_core::Failure;
use tenure_store::{LeaderRecord, StoreError};

use crate::{
    case::cases,
    ground::{Ground, excludes, fresh_nonce, give_back, granted, release, take, within},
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

async fn everybody_sees_who_leads_and_with_which_value(ground: &Ground) -> Result<()> {
    let (one, other) = (election(ground).await?, election(ground).await?);
    let mut observers = [one.observe(), other.observe()];
    ensure!(other.leader().await?.is_none(), "nobody was elected yet");
    let leadership = elected(&one, "10.0.0.7:8080").await?;
    for observer in &mut observers {
        comes_to_see(observer, leadership.token(), b"10.0.0.7:8080").await?;
    }
    leadership.proclaim("10.0.0.7:8081");
    for observer in &mut observers {
        comes_to_see(observer, leadership.token(), b"10.0.0.7:8081").await?;
    }
    let asked = other.leader().await?.context("nobody leads")?;
    ensure!(is(&asked, leadership.token(), b"10.0.0.7:8081"), "{asked:?}");
    resigned(leadership).await?;
    for observer in &mut observers {
        comes_to_see_nobody(observer).await?;
    }
    Ok(())
}

async fn a_candidate_waits_and_takes_over_from_who_resigns(ground: &Ground) -> Result<()> {
    let (one, other) = (election(ground).await?, election(ground).await?);
    let mut observer = one.observe();
    let first = elected(&one, "one").await?;
    let next = tokio::spawn(async move { elected(&other, "two").await });
    excludes(&first, one.lock()).await?;
    comes_to_see(&mut observer, first.token(), b"one").await?;
    let before = first.token();
    resigned(first).await?;
    let second = within("the next leader", next).await???;
    ensure!(second.token() > before, "{} after {before}", second.token());
    comes_to_see(&mut observer, second.token(), b"two").await?;
    resigned(second).await
}

async fn a_value_may_be_any_bytes(ground: &Ground) -> Result<()> {
    let election = election(ground).await?;
    let mut observer = election.observe();
    let leadership = elected(&election, "").await?;
    comes_to_see(&mut observer, leadership.token(), b"").await?;
    let every_byte: Vec<u8> = (0..=u8::MAX).collect();
    for value in [every_byte.repeat(16), b"\0".to_vec(), b" '\"\\\r\n ".to_vec(), Vec::new()] {
        leadership.proclaim(&value);
        comes_to_see(&mut observer, leadership.token(), &value).await?;
    }
    resigned(leadership).await
}

/// As a machine would find it out (S32).
async fn an_older_value_and_a_deposed_leader_are_refused(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let leaders = client.leaders().context("no elections")?;
    let lock = LockName::new(ground.name())?;
    let show = async |nonce, token, edition, value: &str| {
        let leader = tenure_core::Leader { nonce, token, edition };
        leaders.proclaim(&lock, leader, value.as_bytes()).await
    };
    let shown = async || -> Result<_> {
        let shown = leaders.look(&lock).await?;
        Ok(shown.map(|LeaderRecord { leader, value, .. }| (leader.token, value)))
    };

    let (first, second) = (fresh_nonce(), fresh_nonce());
    let token = granted(ground, &client, first).await?;
    ensure!(shown().await?.is_none(), "nothing was shown yet");
    show(first, token, 2, "newest").await?;
    // It may have been sent twice.
    show(first, token, 2, "newest").await?;
    is_refused(show(first, token, 1, "older").await)?;
    ensure!(shown().await? == Some((token, b"newest".to_vec())), "{:?}", shown().await?);
    show(first, token, 10, "").await?;
    ensure!(shown().await? == Some((token, Vec::new())), "{:?}", shown().await?);

    release(ground, &client, first).await?;
    ensure!(shown().await?.is_none(), "whoever resigned is not shown");
    is_refused(show(first, token, 11, "late").await)?;
    let next = granted(ground, &client, second).await?;
    ensure!(shown().await?.is_none(), "nor in the name of its successor");
    show(second, next, 1, "second").await?;
    is_refused(show(first, token, 12, "late").await)?;
    ensure!(shown().await? == Some((next, b"second".to_vec())), "{:?}", shown().await?);
    release(ground, &client, second).await
}

async fn who_has_the_lock_and_shows_no_value_leads_nobody(ground: &Ground) -> Result<()> {
    let election = election(ground).await?;
    let leadership = elected(&election, "here").await?;
    comes_to_see(&mut election.observe(), leadership.token(), b"here").await?;
    resigned(leadership).await?;
    let guard = take(election.lock()).await?;
    let seen = election.leader().await?;
    ensure!(seen.is_none(), "{seen:?} before {}", guard.token());
    give_back(guard).await
}

async fn a_leader_that_is_killed_is_seen_no_more_and_followed(ground: &Ground) -> Result<()> {
    let election = Election::new(ground.brief_lock().await?)?;
    let mut observer = election.observe();
    let leader = within("the other process", ground.other_leader("other")).await??;
    let first = leader.token();
    comes_to_see(&mut observer, first, b"other").await?;
    leader.kill().await?;
    comes_to_see_nobody(&mut observer).await?;
    let successor = elected(&election, "this").await?;
    ensure!(successor.token() > first, "{} after {first}", successor.token());
    comes_to_see(&mut observer, successor.token(), b"this").await?;
    resigned(successor).await
}

async fn a_leader_cut_off_is_seen_no_more_and_followed(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let cut_off = Election::new(ground.brief_lock_of(client)?)?;
    let other = Election::new(ground.brief_lock().await?)?;
    let (mut blind, mut observer) = (cut_off.observe(), other.observe());
    let first = elected(&cut_off, "first").await?;
    comes_to_see(&mut blind, first.token(), b"first").await?;
    comes_to_see(&mut observer, first.token(), b"first").await?;
    proxies.swallow(true);
    // Whoever cannot ask any more names nobody, as the leader does not lead any more.
    comes_to_see_nobody(&mut blind).await?;
    within("the loss", first.lost()).await?;
    if ground.traits().tenancy == Tenancy::Session {
        proxies.cut();
    }
    let second = elected(&other, "second").await?;
    comes_to_see(&mut observer, second.token(), b"second").await?;
    resigned(second).await
}

/// The election of this case, for a client of its own.
async fn election(ground: &Ground) -> Result<Election> {
    Ok(Election::new(ground.lock().await?)?)
}

async fn elected(election: &Election, value: &str) -> Result<Leadership> {
    Ok(within("the election", election.campaign(value)).await??)
}

async fn resigned(leadership: Leadership) -> Result<()> {
    within("the resignation", leadership.resign()).await?;
    Ok(())
}

/// In between an observer may name others, or nobody.
async fn comes_to_see(observer: &mut Observer, token: Token, value: &[u8]) -> Result<()> {
    let seen = async {
        while !observer.changed().await.is_some_and(|leader| is(&leader, token, value)) {}
    };
    within(&format!("{} to be seen", value.escape_ascii()), seen).await
}

async fn comes_to_see_nobody(observer: &mut Observer) -> Result<()> {
    within("nobody to lead", async { while observer.changed().await.is_some() {} }).await
}

fn is(leader: &Leader, token: Token, value: &[u8]) -> bool {
    leader.token == token && leader.value == value
}

fn is_refused(answer: Result<(), StoreError>) -> Result<()> {
    match answer {
        Err(error) if matches!(error.failure(), Failure::Refused { .. }) => Ok(()),
        answer => anyhow::bail!("{answer:?} instead of a refusal"),
    }
}
