//! Fences that a store keeps: they reject stale tokens.

use anyhow::{Context as _, Result, bail};
use tenure::{Store as _, Token};
use tenure_store::{FenceError, Fences};

use crate::{case::cases, fixture::Fixture};

cases![
    #[needs(Fence)]
    a_fence_admits_what_is_not_older,
    #[needs(Fence)]
    an_installed_token_refuses_older_ones_before_it_writes,
    #[needs(Fence)]
    of_tokens_that_race_none_is_admitted_after_a_higher_one,
];

async fn a_fence_admits_what_is_not_older(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let fences = client.fences().context("there is no fence")?;
    let resource = fixture.name().as_bytes();
    fences.admit(resource, token(33)?).await?;
    fences.admit(resource, token(33)?).await?;
    fences.admit(resource, token(34)?).await?;
    ensure_stale(fences, resource, 33, 34).await?;
    let other = [resource, b"-other"].concat();
    fences.admit(&other, token(1)?).await?;
    Ok(())
}

async fn an_installed_token_refuses_older_ones_before_it_writes(fixture: &Fixture) -> Result<()> {
    let client = fixture.client().await?;
    let fences = client.fences().context("there is no fence")?;
    let resource = fixture.name().as_bytes();
    fences.admit(resource, token(33)?).await?;
    fences.install(resource, token(34)?).await?;
    ensure_stale(fences, resource, 33, 34).await?;
    match fences.install(resource, token(33)?).await {
        Err(FenceError::Stale(stale)) if stale.highest == token(34)? => {}
        other => bail!("{other:?}"),
    }
    fences.install(resource, token(34)?).await?;
    fences.admit(resource, token(i64::MAX.unsigned_abs())?).await?;
    ensure_stale(fences, resource, 34, i64::MAX.unsigned_abs()).await
}

async fn of_tokens_that_race_none_is_admitted_after_a_higher_one(fixture: &Fixture) -> Result<()> {
    const TOKENS: u64 = 40;
    let clients = [fixture.client().await?, fixture.client().await?];
    // Multiplying by `step` modulo the prime 41 gives ascending, mixed and descending order. The
    // highest token hides a fault if it is written last, and stores differ in what they write last.
    for step in [1, 17, TOKENS] {
        let resource = format!("{}-{step}", fixture.name()).into_bytes();
        let mut racing = tokio::task::JoinSet::new();
        for client in &clients {
            for number in 1..=TOKENS {
                let token = token(number * step % (TOKENS + 1))?;
                let client = client.clone();
                let resource = resource.clone();
                racing.spawn(async move {
                    let fences = client.fences().context("there is no fence")?;
                    // A compare-and-swap store may give up when other writers keep winning. That
                    // cannot happen more often than there are other writers.
                    for _ in 0..2 * TOKENS {
                        match fences.admit(&resource, token).await {
                            Ok(()) | Err(FenceError::Stale(_)) => return Ok(()),
                            Err(FenceError::Store(error)) if is_temporary_refusal(&error) => {}
                            Err(error) => bail!(error),
                        }
                    }
                    bail!("token {token} was refused every time")
                });
            }
        }
        while let Some(raced) = racing.join_next().await {
            raced??;
        }

        let client = fixture.client().await?;
        let fences = client.fences().context("there is no fence")?;
        ensure_stale(fences, &resource, TOKENS - 1, TOKENS).await?;
    }
    Ok(())
}

fn is_temporary_refusal(error: &tenure::StoreError) -> bool {
    matches!(error.failure(), tenure::Failure::Refused { permanent: false, .. })
}

async fn ensure_stale(
    fences: &dyn Fences,
    resource: &[u8],
    offered: u64,
    highest: u64,
) -> Result<()> {
    match fences.admit(resource, token(offered)?).await {
        Err(FenceError::Stale(stale)) => {
            anyhow::ensure!(stale.offered == token(offered)? && stale.highest == token(highest)?);
            Ok(())
        }
        other => bail!("{other:?}"),
    }
}

fn token(number: u64) -> Result<Token> {
    Token::new(number).context("no token")
}
