//! Repeated, late and foreign requests, sent to the store directly.

use anyhow::{Result, ensure};
use tenure_core::{Nonce, Reply, RequestKind};

use crate::{
    case::cases,
    fixture::{Fixture, TTL, acquire_raw, fresh_nonce, release_raw, send_raw},
    subject::Client,
};

cases![
    #[needs(Whole)]
    a_release_frees_only_its_own_nonce,
    #[needs(Whole)]
    a_release_can_be_sent_twice,
    #[needs(Whole)]
    a_late_release_leaves_the_successor_alone,
    #[needs(Whole)]
    a_renewal_creates_nothing,
    #[needs(Whole)]
    asked_again_with_the_same_nonce_the_grant_is_the_same,
];

async fn a_release_frees_only_its_own_nonce(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let (holder, foreign) = (fresh_nonce(), fresh_nonce());
    acquire_raw(fixture, &client, holder).await?;
    let answer = send_raw(&client, fixture.name(), RequestKind::Release { nonce: foreign }).await?;
    ensure!(matches!(answer, Reply::Gone | Reply::Released), "{answer:?}");
    ensure_renews(fixture, &client, holder).await?;
    release_raw(fixture, &client, holder).await
}

async fn a_release_can_be_sent_twice(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let nonce = fresh_nonce();
    acquire_raw(fixture, &client, nonce).await?;
    release_raw(fixture, &client, nonce).await?;
    let answer = send_raw(&client, fixture.name(), RequestKind::Release { nonce }).await?;
    ensure!(matches!(answer, Reply::Gone | Reply::Released), "{answer:?}");
    Ok(())
}

async fn a_late_release_leaves_the_successor_alone(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let (first, second) = (fresh_nonce(), fresh_nonce());
    let earlier = acquire_raw(fixture, &client, first).await?;
    release_raw(fixture, &client, first).await?;
    let later = acquire_raw(fixture, &client, second).await?;
    ensure!(later > earlier, "{later} after {earlier}");
    send_raw(&client, fixture.name(), RequestKind::Release { nonce: first }).await?;
    ensure_renews(fixture, &client, second).await?;
    release_raw(fixture, &client, second).await
}

async fn a_renewal_creates_nothing(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let (nonce, other) = (fresh_nonce(), fresh_nonce());
    let renew = RequestKind::Renew { nonce, term: TTL };
    let answer = send_raw(&client, fixture.name(), renew).await;
    // A session store may fail instead, because it has no connection for this nonce.
    ensure!(matches!(answer, Ok(Reply::Gone) | Err(_)), "{answer:?}");
    acquire_raw(fixture, &client, other).await?;
    release_raw(fixture, &client, other).await
}

async fn asked_again_with_the_same_nonce_the_grant_is_the_same(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let nonce = fresh_nonce();
    let first = acquire_raw(fixture, &client, nonce).await?;
    let again = acquire_raw(fixture, &client, nonce).await?;
    ensure!(again == first, "{again} after {first}");
    release_raw(fixture, &client, nonce).await
}

/// Checks that `nonce` still holds the lock, by renewing it.
async fn ensure_renews(fixture: &Fixture, client: &Client, nonce: Nonce) -> Result<()> {
    let renew = RequestKind::Renew { nonce, term: TTL };
    let answer = send_raw(client, fixture.name(), renew).await?;
    ensure!(matches!(answer, Reply::Renewed { .. }), "{answer:?}");
    Ok(())
}
