use anyhow::{Result, ensure};

use crate::{
    case::cases,
    ground::{Ground, give_back, heavy_load, take},
};

cases![
    #[needs(Crowd)]
    a_thousand_tokens_rise,
    #[needs(OwnServers)]
    tokens_rise_over_a_restart,
];

async fn a_thousand_tokens_rise(ground: &Ground) -> Result<()> {
    let _turn = heavy_load().await?;
    let locks = [ground.lock().await?, ground.lock().await?];
    let mut last = None;
    for lock in locks.iter().cycle().take(1_000) {
        let guard = take(lock).await?;
        ensure!(last < Some(guard.token()), "{} after {last:?}", guard.token());
        last = Some(guard.token());
        give_back(guard).await?;
    }
    Ok(())
}

async fn tokens_rise_over_a_restart(ground: &mut Ground) -> Result<()> {
    let mut last = None;
    for _ in 0..3 {
        let guard = take(&ground.lock().await?).await?;
        ensure!(last < Some(guard.token()), "{} after {last:?}", guard.token());
        last = Some(guard.token());
        give_back(guard).await?;
        ground.restart_servers()?;
    }
    Ok(())
}
