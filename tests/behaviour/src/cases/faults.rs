//! Network faults between a client and the store: lost and late messages, and broken connections.

use std::time::Duration;

use anyhow::{Result, ensure};
use tenure::{LossReason, Tenancy};

use crate::{
    case::cases,
    fixture::{Fixture, acquire, acquire_freed, ensure_excludes, ensure_kept, release, within},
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

/// The holder's requests are dropped, but its connections stay open.
async fn a_holder_cut_off_hears_of_it_and_is_followed(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let guard = acquire(&fixture.short_lock_of(client)?).await?;
    let first = guard.token();

    proxies.swallow(true);
    let reason = within("the loss", guard.lost()).await?;
    let expected = match fixture.traits().tenancy {
        Tenancy::Term => LossReason::Expired,
        Tenancy::Session | _ => LossReason::SessionUnknown,
    };
    ensure!(reason == expected, "{reason:?}");

    if fixture.traits().tenancy == Tenancy::Session {
        // A session has no TTL, so the server keeps it until the connection closes.
        proxies.cut();
    }
    let successor = acquire(&fixture.lock().await?).await?;
    ensure!(successor.token() > first);
    release(successor).await
}

async fn a_connection_that_breaks_costs_no_lease(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let other = fixture.lock().await?;
    let guard = acquire(&fixture.short_lock_of(client)?).await?;
    proxies.cut();
    for _ in 0..6 {
        tokio::time::sleep(fixture.traits().term / 3).await;
        ensure_kept(&guard, &other).await?;
    }
    release(guard).await
}

async fn a_connection_that_breaks_ends_a_session(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let other = fixture.lock().await?;
    let guard = acquire(&fixture.lock_of(client.clone())?).await?;
    proxies.cut();
    let reason = within("the loss", guard.lost()).await?;
    ensure!(matches!(reason, LossReason::SessionLost | LossReason::SessionUnknown), "{reason:?}");
    drop(guard);
    release(acquire(&other).await?).await?;
    release(acquire(&fixture.lock_of(client)?).await?).await
}

/// The proxy delays the grant until the acquire has timed out.
async fn a_grant_that_comes_late_goes_back(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let other = fixture.lock().await?;
    let lock = fixture.lock_of(client)?;
    release(acquire(&lock).await?).await?;

    proxies.hold(true);
    let timeout = Duration::from_millis(200);
    let outcome = within("the acquire to time out", lock.acquire_timeout(timeout)).await?;
    ensure!(outcome.is_err(), "{outcome:?}");

    proxies.hold(false);
    release(acquire_freed(&other).await?).await?;
    release(acquire_freed(&lock).await?).await
}

/// The proxy delays the request until the acquire has timed out. The release overtakes it if it can
/// use another connection (S7).
async fn a_request_that_comes_after_its_release_is_undone(fixture: &Fixture) -> Result<()> {
    /// No event signals that a release will not overtake. If this pause is too short, the case
    /// checks less, but still passes.
    const PAUSE: Duration = Duration::from_millis(200);
    let (client, proxies) = fixture.proxied().await?;
    let other = fixture.lock().await?;
    let lock = fixture.lock_of(client)?;

    // On some stores the first request is a read, so delay the first and then the second.
    for step in 0..2 {
        release(acquire_freed(&lock).await?).await?;
        proxies.detain(Some(step));
        drop(within("the acquire to time out", lock.acquire_timeout(PAUSE)).await?);
        tokio::time::sleep(PAUSE).await;
        proxies.detain(None);
        tokio::time::sleep(PAUSE).await;
        release(acquire_freed(&other).await?).await?;
    }
    Ok(())
}

async fn a_request_that_got_lost_is_asked_again(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let lock = fixture.lock_of(client)?;
    release(acquire(&lock).await?).await?;

    proxies.swallow(true);
    let heard = proxies.heard();
    let acquiring = tokio::spawn(async move { acquire(&lock).await });
    heard.await?;

    proxies.swallow(false);
    // A connection that has lost bytes in mid-stream is unusable.
    proxies.cut();
    release(within("the grant", acquiring).await???).await
}

/// The server grants the lock, but its reply is lost.
async fn a_grant_whose_answer_got_lost_is_no_second_holder(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let other = fixture.lock().await?;
    let lock = fixture.lock_of(client)?;
    release(acquire(&lock).await?).await?;

    proxies.hold(true);
    let answered = proxies.answered();
    let acquiring = tokio::spawn(async move { acquire_freed(&lock).await });
    answered.await?;
    proxies.cut();
    proxies.hold(false);

    let guard = within("the grant", acquiring).await???;
    ensure_excludes(&guard, &other).await?;
    release(guard).await?;
    release(acquire_freed(&other).await?).await
}

async fn a_release_that_got_lost_lets_others_in_all_the_same(fixture: &Fixture) -> Result<()> {
    let (client, proxies) = fixture.proxied().await?;
    let other = fixture.lock().await?;
    let guard = acquire(&fixture.lock_of(client)?).await?;

    proxies.swallow(true);
    let heard = proxies.heard();
    let releasing = tokio::spawn(guard.release());
    heard.await?;
    proxies.swallow(false);
    proxies.cut();

    release(acquire_freed(&other).await?).await?;
    within("the release", releasing).await??;
    Ok(())
}
