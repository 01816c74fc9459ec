//! Fencing tokens rise with every grant.

use anyhow::{Result, ensure};

use crate::{
    case::cases,
    fixture::{Fixture, acquire, heavy_load, release},
};

cases![
    #[needs(Crowd)]
    a_thousand_tokens_rise,
    #[needs(OwnServers)]
    tokens_rise_over_a_restart,
];

async fn a_thousand_tokens_rise(fixture: &Fixture) -> Result<()> {
    let _permit = heavy_load().await?;
    let locks = [fixture.lock().await?, fixture.lock().await?];
    let mut last = None;
    for lock in locks.iter().cycle().take(1_000) {
        let guard = acquire(lock).await?;
        ensure!(last.is_none_or(|last| last < guard.token()), "{} after {last:?}", guard.token());
        last = Some(guard.token());
        release(guard).await?;
    }
    Ok(())
}

async fn tokens_rise_over_a_restart(fixture: &mut Fixture) -> Result<()> {
    let mut last = None;
    for _ in 0..3 {
        let guard = acquire(&fixture.lock().await?).await?;
        ensure!(last.is_none_or(|last| last < guard.token()), "{} after {last:?}", guard.token());
        last = Some(guard.token());
        release(guard).await?;
        fixture.restart_servers()?;
    }
    Ok(())
}
