//! Pruning the records of free locks.

use anyhow::{Context as _, Result, ensure};
use tenure::{FenceError, Store as _, Token};

use crate::{
    case::cases,
    fixture::{Fixture, acquire, ensure_excludes, release},
};

// Pruning affects every lock of a store, so these cases need their own store.
cases![
    #[needs(Prune, OwnRig)]
    pruning_removes_only_free_locks_and_tokens_keep_rising,
];

async fn pruning_removes_only_free_locks_and_tokens_keep_rising(fixture: &Fixture) -> Result<()> {
    let (client, other) = (fixture.client().await?, fixture.client().await?);
    let pruner = client.pruner().context("the store has no pruner")?;
    let resource = fixture.name().as_bytes();
    if let Some(fences) = client.fences() {
        fences.install(resource, Token::MAX).await?;
    }
    let free = fixture.builder(other.clone(), format!("{}-free", fixture.name())).build()?;
    let held = acquire(&fixture.lock_of(client.clone())?).await?;

    let mut last = None;
    for _ in 0..3 {
        for _ in 0..3 {
            let guard = acquire(&free).await?;
            ensure!(
                last.is_none_or(|last| last < guard.token()),
                "{} after {last:?}",
                guard.token()
            );
            last = Some(guard.token());
            release(guard).await?;
        }
        let removed = pruner.prune().await?;
        ensure!(removed > 0, "the free lock was not removed");
        ensure!(pruner.prune().await? == 0, "a second run removed more");
        ensure_excludes(&held, &fixture.lock_of(other.clone())?).await?;
        ensure!(held.held().is_some(), "the held lock was lost");
    }

    if let Some(fences) = client.fences() {
        let outcome = fences.admit(resource, Token::MIN).await;
        ensure!(matches!(outcome, Err(FenceError::Stale(_))), "the fence is gone: {outcome:?}");
    }
    release(held).await
}
