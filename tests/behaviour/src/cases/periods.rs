use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use tenure::{ErrorKind, Period};

use crate::{
    case::cases,
    ground::{Ground, within},
};

cases![
    #[needs(Fence)]
    a_job_is_retried_until_it_succeeds_and_then_skipped,
    #[needs(NoFence)]
    a_store_without_fences_refuses_periods,
];

const HOUR: Duration = Duration::from_secs(3_600);

fn hourly(minutes: u64) -> Period {
    Period::of(HOUR).due(UNIX_EPOCH + HOUR * 400_000 + Duration::from_secs(minutes * 60))
}

async fn a_job_is_retried_until_it_succeeds_and_then_skipped(ground: &Ground) -> Result<()> {
    let (one, other) = (ground.lock().await?, ground.lock().await?);
    let failed = within("a turn", one.once_per(hourly(1))).await??.context("skipped at first")?;
    failed.release().await;
    let retry = within("a turn", other.once_per(hourly(59))).await??.context("not retried")?;
    retry.done().await?;
    ensure!(within("a skip", one.once_per(hourly(0))).await??.is_none(), "ran twice");
    let next = within("a turn", one.once_per(hourly(60))).await??.context("next hour skipped")?;
    next.done().await?;
    ensure!(within("a skip", other.once_per(hourly(30))).await??.is_none(), "ran again late");
    Ok(())
}

async fn a_store_without_fences_refuses_periods(ground: &Ground) -> Result<()> {
    let refused = ground.lock().await?.once_per(hourly(0)).await.err().context("accepted")?;
    ensure!(refused.kind() == ErrorKind::Unsupported, "{refused}");
    Ok(())
}
