use std::time::Duration;

use anyhow::{Result, ensure};
use tenure::{LossReason, Tenancy};

use crate::{
    case::cases,
    ground::{Ground, excludes, give_back, is_kept, take, take_freed, within},
};

cases![
    #[needs(Proxy)]
    a_holder_cut_off_hears_of_it_and_is_followed,
    #[needs(Proxy, Term)]
    a_connection_that_breaks_costs_no_lease,
    #[needs(Proxy, Session)]
    a_connection_that_breaks_ends_a_session,
    #[needs(Proxy)]
    a_grant_that_comes_late_goes_back,
    #[needs(Proxy)]
    a_request_that_comes_after_its_release_is_undone,
    #[needs(Proxy)]
    a_request_that_got_lost_is_asked_again,
    #[needs(Proxy)]
    a_grant_whose_answer_got_lost_is_no_second_holder,
    #[needs(Proxy)]
    a_release_that_got_lost_lets_others_in_all_the_same,
];

/// Nothing that it says arrives, and no connection ends.
async fn a_holder_cut_off_hears_of_it_and_is_followed(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let guard = take(&ground.brief_lock_of(client)?).await?;
    let first = guard.token();
    proxies.swallow(true);
    let reason = within("the loss", guard.lost()).await?;
    let expected = match ground.traits().tenancy {
        Tenancy::Term => LossReason::Expired,
        Tenancy::Session | _ => LossReason::SessionUnknown,
    };
    ensure!(reason == expected, "{reason:?}");
    if ground.traits().tenancy == Tenancy::Session {
        // The server must hear of the end: a session without a term lasts as long as its connection.
        proxies.cut();
    }
    let successor = take(&ground.lock().await?).await?;
    ensure!(successor.token() > first);
    give_back(successor).await
}

async fn a_connection_that_breaks_costs_no_lease(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let other = ground.lock().await?;
    let guard = take(&ground.brief_lock_of(client)?).await?;
    proxies.cut();
    for _ in 0..6 {
        tokio::time::sleep(ground.traits().term / 3).await;
        is_kept(&guard, &other).await?;
    }
    give_back(guard).await
}

async fn a_connection_that_breaks_ends_a_session(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let other = ground.lock().await?;
    let guard = take(&ground.lock_of(client.clone())?).await?;
    proxies.cut();
    let reason = within("the loss", guard.lost()).await?;
    ensure!(matches!(reason, LossReason::SessionLost | LossReason::SessionUnknown), "{reason:?}");
    drop(guard);
    give_back(take(&other).await?).await?;
    give_back(take(&ground.lock_of(client)?).await?).await
}

/// The answer waits at the proxy until nobody wants it any more.
async fn a_grant_that_comes_late_goes_back(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let other = ground.lock().await?;
    let lock = ground.lock_of(client)?;
    give_back(take(&lock).await?).await?;
    proxies.hold(true);
    let timeout = Duration::from_millis(200);
    let given = within("the end of patience", lock.acquire_timeout(timeout)).await?;
    ensure!(given.is_err(), "{given:?}");
    proxies.hold(false);
    give_back(take_freed(&other).await?).await?;
    give_back(take_freed(&lock).await?).await
}

/// It waits at the proxy until the caller's limit is past, and the release takes another connection if it can (S7).
async fn a_request_that_comes_after_its_release_is_undone(ground: &Ground) -> Result<()> {
    /// No event tells that a release will not overtake. Where this is too short, the case shows less, and passes.
    const A_WHILE: Duration = Duration::from_millis(200);
    let (client, proxies) = ground.proxied().await?;
    let other = ground.lock().await?;
    let lock = ground.lock_of(client)?;
    // Some stores are read before they are written.
    for step in 0..2 {
        give_back(take_freed(&lock).await?).await?;
        proxies.detain(Some(step));
        drop(within("the end of patience", lock.acquire_timeout(A_WHILE)).await?);
        tokio::time::sleep(A_WHILE).await;
        proxies.detain(None);
        tokio::time::sleep(A_WHILE).await;
        give_back(take_freed(&other).await?).await?;
    }
    Ok(())
}

async fn a_request_that_got_lost_is_asked_again(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let lock = ground.lock_of(client)?;
    give_back(take(&lock).await?).await?;
    proxies.swallow(true);
    let heard = proxies.heard();
    let taking = tokio::spawn(async move { take(&lock).await });
    heard.await?;
    proxies.swallow(false);
    // What was swallowed in the middle of a connection leaves that one dead.
    proxies.cut();
    give_back(within("the grant", taking).await???).await
}

/// The server has done it, and nobody hears of that.
async fn a_grant_whose_answer_got_lost_is_no_second_holder(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let other = ground.lock().await?;
    let lock = ground.lock_of(client)?;
    give_back(take(&lock).await?).await?;
    proxies.hold(true);
    let answered = proxies.answered();
    let taking = tokio::spawn(async move { take_freed(&lock).await });
    answered.await?;
    proxies.cut();
    proxies.hold(false);
    let guard = within("the grant", taking).await???;
    excludes(&guard, &other).await?;
    give_back(guard).await?;
    give_back(take_freed(&other).await?).await
}

async fn a_release_that_got_lost_lets_others_in_all_the_same(ground: &Ground) -> Result<()> {
    let (client, proxies) = ground.proxied().await?;
    let other = ground.lock().await?;
    let guard = take(&ground.lock_of(client)?).await?;
    proxies.swallow(true);
    let heard = proxies.heard();
    let releasing = tokio::spawn(guard.release());
    heard.await?;
    proxies.swallow(false);
    proxies.cut();
    give_back(take_freed(&other).await?).await?;
    within("the release", releasing).await??;
    Ok(())
}
