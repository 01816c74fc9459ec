use anyhow::{Context as _, Result, ensure};
use tenure::{FenceError, Store as _, Token};

use crate::{
    case::cases,
    ground::{Ground, excludes, give_back, take},
};

// Pruning reaches every lock of a store, so these have their own.
cases![
    #[needs(Prune, OwnRig)]
    pruning_removes_only_free_locks_and_tokens_keep_rising,
];

async fn pruning_removes_only_free_locks_and_tokens_keep_rising(ground: &Ground) -> Result<()> {
    let (client, other) = (ground.client().await?, ground.client().await?);
    let pruner = client.pruner().context("the store has no pruner")?;
    let resource = ground.name().as_bytes();
    if let Some(fences) = client.fences() {
        fences.install(resource, Token::MAX).await?;
    }
    let free = ground.builder(other.clone(), format!("{}-free", ground.name())).build()?;
    let held = take(&ground.lock_of(client.clone())?).await?;
    let mut last = None;
    for _ in 0..3 {
        for _ in 0..3 {
            let guard = take(&free).await?;
            ensure!(last < Some(guard.token()), "{} after {last:?}", guard.token());
            last = Some(guard.token());
            give_back(guard).await?;
        }
        let removed = pruner.prune().await?;
        ensure!(removed > 0, "the free lock was not removed");
        ensure!(pruner.prune().await? == 0, "a second run removed more");
        excludes(&held, &ground.lock_of(other.clone())?).await?;
        ensure!(held.held().is_some(), "the held lock was lost");
    }
    if let Some(fences) = client.fences() {
        let outcome = fences.admit(resource, Token::MIN).await;
        ensure!(matches!(outcome, Err(FenceError::Stale(_))), "the fence is gone: {outcome:?}");
    }
    give_back(held).await
}
