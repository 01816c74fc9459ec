use std::{convert::Infallible, future::pending, sync::Arc, time::Duration};

use futures_util::FutureExt as _;
use tenure_core::{Turnstile, Wait, Waiting};
use tenure_store::Inspection;
use tokio::time::{sleep, timeout};

use super::lease;
use crate::{
    context::LockContext, driver::Driver, error::AcquireError, guard::Guard, identify::identify,
    process::thread, request,
};

/// The pauses between a writer's checks for readers.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Acquires `lock` exclusively, and holds `turnstile` from the time `when` until the grant (L10).
///
/// It waits for both at once. So the turnstile, even that of a dead writer, never delays a writer.
pub(super) async fn acquire(
    lock: &Arc<LockContext>,
    turnstile: &Arc<LockContext>,
    when: Turnstile,
    wait: Wait,
) -> Result<Guard, AcquireError> {
    let time_left = lease::time_left(lock, wait).unwrap_or(Duration::MAX);
    // A request that blocks in the store is never refused, so one that does not block goes first.
    let blocks = lock.config.waiting() == Waiting::Block && !time_left.is_zero();
    if blocks {
        let first = lease::acquire(lock, Wait::Once);
        // A wait without a limit sets no timer, because its caller may have none.
        let tried =
            if wait == Wait::Forever { Ok(first.await) } else { timeout(time_left, first).await };
        if let Ok(guard) = tried.map_err(|_| AcquireError::Failed(request::timed_out()))? {
            return Ok(guard);
        }
    }
    let driver = Driver::start(lock, if time_left.is_zero() { Wait::Once } else { wait }, None)?;
    if !blocks {
        driver.answered().await;
        if let Some(decided) = driver.granted().now_or_never() {
            return decided.map(|token| Guard::new(driver, token));
        }
    }
    let wait = wait_behind_turnstile(driver, Arc::clone(lock), Arc::clone(turnstile), when);
    if lock.background && !thread::is_current() {
        return thread::run_with_leases(wait).await.map_err(AcquireError::Failed)?;
    }
    Box::pin(wait).await
}

async fn wait_behind_turnstile(
    driver: Driver,
    lock: Arc<LockContext>,
    turnstile: Arc<LockContext>,
    when: Turnstile,
) -> Result<Guard, AcquireError> {
    let mut held = None;
    let keep_readers_out = async {
        if when == Turnstile::WhenReadersHold {
            until_readers_hold(&lock).await;
        }
        hold(&turnstile, &mut held).await
    };
    let granted = tokio::select! {
        biased;
        granted = driver.granted() => granted,
        never = keep_readers_out => match never {},
    };
    if let Some(held) = held {
        // Awaited, so that the readers who are woken by the writer's release find it free.
        let _ = timeout(turnstile.config.attempt_timeout(), held.clean_up()).await;
    }
    granted.map(|token| Guard::new(driver, token))
}

async fn until_readers_hold(lock: &LockContext) {
    let mut pause = FIRST_PAUSE;
    let inspect = || timeout(lock.config.attempt_timeout(), lock.store.inspect(&lock.name));
    while !matches!(inspect().await, Ok(Ok(Inspection::Shared { .. }))) {
        sleep(pause).await;
        pause = LONGEST_PAUSE.min(pause * 2);
    }
}

async fn hold(turnstile: &Arc<LockContext>, held: &mut Option<Guard>) -> Infallible {
    loop {
        match lease::acquire(turnstile, Wait::Forever).await {
            Ok(guard) => {
                let guard = held.insert(guard);
                // So that an operator can see which writer holds off the readers.
                identify(guard.view()).await;
                guard.lost().await
            }
            Err(error) => {
                tracing::warn!(lock = %turnstile.name, %error, "readers can overtake this writer");
                return pending().await;
            }
        };
        *held = None;
    }
}
