use anyhow::{Result, ensure};
use tenure_core::{Nonce, Reply, RequestKind};

use crate::{
    case::cases,
    ground::{Ground, TERM, ask, fresh_nonce, granted, release},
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

async fn a_release_frees_only_its_own_nonce(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let (holder, stranger) = (fresh_nonce(), fresh_nonce());
    granted(ground, &client, holder).await?;
    let answer = ask(&client, ground.name(), RequestKind::Release { nonce: stranger }).await?;
    ensure!(matches!(answer, Reply::Gone | Reply::Released), "{answer:?}");
    kept(ground, &client, holder).await?;
    release(ground, &client, holder).await
}

async fn a_release_can_be_sent_twice(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let nonce = fresh_nonce();
    granted(ground, &client, nonce).await?;
    release(ground, &client, nonce).await?;
    let answer = ask(&client, ground.name(), RequestKind::Release { nonce }).await?;
    ensure!(matches!(answer, Reply::Gone | Reply::Released), "{answer:?}");
    Ok(())
}

async fn a_late_release_leaves_the_successor_alone(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let (first, second) = (fresh_nonce(), fresh_nonce());
    let earlier = granted(ground, &client, first).await?;
    release(ground, &client, first).await?;
    let later = granted(ground, &client, second).await?;
    ensure!(later > earlier, "{later} after {earlier}");
    ask(&client, ground.name(), RequestKind::Release { nonce: first }).await?;
    kept(ground, &client, second).await?;
    release(ground, &client, second).await
}

async fn a_renewal_creates_nothing(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let (nonce, other) = (fresh_nonce(), fresh_nonce());
    let renew = RequestKind::Renew { nonce, term: TERM };
    let answer = ask(&client, ground.name(), renew).await;
    // A session that never was has nothing to ask through.
    ensure!(matches!(answer, Ok(Reply::Gone) | Err(_)), "{answer:?}");
    granted(ground, &client, other).await?;
    release(ground, &client, other).await
}

async fn asked_again_with_the_same_nonce_the_grant_is_the_same(ground: &Ground) -> Result<()> {
    let client = ground.client().await?;
    let nonce = fresh_nonce();
    let first = granted(ground, &client, nonce).await?;
    let again = granted(ground, &client, nonce).await?;
    ensure!(again == first, "{again} after {first}");
    release(ground, &client, nonce).await
}

async fn kept(ground: &Ground, client: &Client, nonce: Nonce) -> Result<()> {
    let renew = RequestKind::Renew { nonce, term: TERM };
    let answer = ask(client, ground.name(), renew).await?;
    ensure!(matches!(answer, Reply::Renewed { .. }), "{answer:?}");
    Ok(())
}
