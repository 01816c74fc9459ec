//! Jobs that run once in each period, and resetting the record of their last run.

use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, Result, ensure};
use tenure::{ErrorKind, FenceError, LockName, Period, Store as _, Token, admin};

use crate::{
    case::cases,
    fixture::{Fixture, acquire, release, within},
};

cases![
    #[needs(Fence)]
    a_job_is_retried_until_it_succeeds_and_then_skipped,
    #[needs(Fence)]
    a_reset_overwrites_the_expected_record_and_nothing_else,
    #[needs(NoFence)]
    a_store_without_fences_refuses_periods,
];

const HOUR: Duration = Duration::from_secs(3_600);

/// Returns an hourly period for a job that is due `minutes` after a fixed full hour.
fn hourly(minutes: u64) -> Period {
    Period::of(HOUR).due(UNIX_EPOCH + HOUR * 400_000 + Duration::from_secs(minutes * 60))
}

async fn a_job_is_retried_until_it_succeeds_and_then_skipped(fixture: &Fixture) -> Result<()> {
    let (one, other) = (fixture.lock().await?, fixture.lock().await?);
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

async fn a_reset_overwrites_the_expected_record_and_nothing_else(fixture: &Fixture) -> Result<()> {
    const MAX: u64 = Token::MAX.get();
    let client = fixture.client().await?;
    let name = LockName::new(fixture.name())?;
    let fences = client.fences().context("there is no fence")?;
    match fences.reset_period(&name, Token::MIN, Token::MAX).await {
        // The method is optional, but every built-in store has it.
        Err(error) if error.kind() == ErrorKind::Unsupported && !fixture.traits().registered => {
            return Ok(());
        }
        result => ensure!(!result?, "a missing record was created"),
    }

    // The reset must not change the fences with similar names, or the lock's token counter.
    let neighbours = ["", "~done~done"].map(|suffix| format!("{}{suffix}", fixture.name()));
    for fence in &neighbours {
        fences.install(fence.as_bytes(), Token::try_from(900)?).await?;
    }
    let lock = fixture.lock().await?;
    let guard = acquire(&lock).await?;
    let token = guard.token();

    let reader = fixture.client().await?;
    ensure!(admin::period_record(&reader, &name).await?.is_none(), "there is a record at first");
    for (what, expected, until, record) in [
        ("no record", None, 900, Some(900)),
        ("lower", Some(900), 50, Some(50)),
        ("a repeated request", Some(900), 50, Some(50)),
        ("too low an expectation", Some(49), 7, Some(50)),
        ("too high an expectation", Some(900), 7, Some(50)),
        ("no record expected", None, 70, Some(50)),
        ("raise", Some(50), MAX, Some(MAX)),
        ("almost the highest token", Some(MAX - 1), 7, Some(MAX)),
        ("clear", Some(MAX), 0, None),
    ] {
        let is_reset = admin::reset_period(&client, &name, expected, until).await?;
        let found = admin::period_record(&reader, &name).await?;
        ensure!(found == record, "{what}: the record is {found:?}");
        ensure!(is_reset == (record.unwrap_or(0) == until), "{what}: the result is {is_reset}");
    }

    for fence in &neighbours {
        let verdict = fences.admit(fence.as_bytes(), Token::MIN).await;
        let is_kept = matches!(&verdict, Err(FenceError::Stale(it)) if it.highest.get() == 900);
        ensure!(is_kept, "the fence {fence} has changed: {verdict:?}");
    }
    release(guard).await?;
    let next = acquire(&lock).await?;
    ensure!(token < next.token() && next.token().get() < MAX, "{token}, then {}", next.token());
    release(next).await
}

async fn a_store_without_fences_refuses_periods(fixture: &Fixture) -> Result<()> {
    let refused = fixture.lock().await?.once_per(hourly(0)).await.err().context("accepted")?;
    ensure!(refused.kind() == ErrorKind::Unsupported, "{refused}");
    Ok(())
}
