//! How a writer acquires its lock, and holds off new readers while it waits.

use std::{convert::Infallible, future::pending, sync::Arc, time::Duration};

use tenure_core::{Turnstile, Wait, Waiting};
use tenure_store::{ErrorKind, Inspection, Sharing};
use tenure_support::session_wait::FIRST_MOMENT;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::lease;
use crate::{
    contention::{Demand, Epoch, Mode, Outcomes, reports_progress, timeout_error},
    context::LockContext,
    error::AcquireError,
    guard::Guard,
    identify::identify,
    local_queue::Acquire,
};

/// The first and the longest pause between a writer's checks whether readers hold the lock.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// The longest pause if the store has its own queue. There the turnstile only lets `status` show
/// the waiting writer, and many waiters must not cause much load.
const LONGEST_PAUSE_IN_QUEUE: Duration = Duration::from_secs(30);

/// Acquires `lock` exclusively. From the point `when` until the grant, it holds `turnstile`, so
/// that new readers cannot starve it (L10).
///
/// It waits for both at once. So the turnstile, even that of a dead writer, never delays a writer.
pub(super) async fn acquire(
    lock: &Arc<LockContext>,
    turnstile: &Arc<LockContext>,
    when: Turnstile,
    wait: Wait,
    needs_more: bool,
) -> Result<Guard, AcquireError> {
    let time_left = lease::time_left(lock, wait).unwrap_or(Duration::MAX);
    let mode = Mode::Writer(when);
    let began = Instant::now();

    // A request that blocks in the store is never refused, so one that does not block goes first.
    // A local queue does that once for all its waiters, and some stores do it by themselves.
    let blocks = lock.config.waiting() == Waiting::Block && !time_left.is_zero();
    let blocks_alone = blocks && !mode.uses_local_queue(lock);
    let tries_first = blocks_alone && !reports_progress(lock);
    let outcomes = blocks_alone.then(|| (Outcomes::of(lock), Epoch::begin()));
    if tries_first && let Some((outcomes, since)) = &outcomes {
        let tried = timeout(time_left, lease::acquire(lock, Wait::Once)).await;
        match tried {
            Ok(Ok(guard)) => return Ok(guard),
            Ok(Err(_)) => {}
            Err(_) => return Err(timeout_error(outcomes.held_back(*since))),
        }
    }

    let wait = if time_left.is_zero() { Wait::Once } else { wait };
    let acquire = Acquire::start(lock, mode, wait, needs_more)?;
    if !tries_first {
        acquire.answered().await;
    }

    let mut held = None;
    let keep_readers_out = async {
        if when == Turnstile::WhenReadersHold {
            until_readers_hold(lock, began).await;
        }
        hold(turnstile, &mut held).await
    };
    let granted = tokio::select! {
        biased;
        granted = acquire.granted() => granted,
        never = keep_readers_out => match never {},
    };

    // The turnstile's release is awaited, so that readers who are woken by the writer's release
    // find it free. If other writers are waiting, that is not worth a round trip for each of them.
    let others_wait =
        || granted.as_ref().is_ok_and(|(driver, _)| driver.view().demand() != Demand::Alone);
    if let Some(held) = held
        && !others_wait()
    {
        let _ = timeout(turnstile.config.attempt_timeout(), held.clean_up()).await;
    }

    match (granted, outcomes) {
        (Ok((driver, token)), _) => Ok(Guard::new(driver, token)),
        (Err(error), Some((outcomes, since))) => Err(outcomes.explain(error, since)),
        (Err(error), None) => Err(error),
    }
}

/// Inspects `lock` with growing pauses until readers hold it. The writer's wait `began` then.
async fn until_readers_hold(lock: &LockContext, began: Instant) {
    let in_queue = lock.store.guarantees().sharing == Sharing::Queued;
    let mut pause = if in_queue { LONGEST_PAUSE } else { FIRST_PAUSE };
    let longest = if in_queue { LONGEST_PAUSE_IN_QUEUE } else { LONGEST_PAUSE };

    // While a request blocks, the store itself holds off new readers, and a hand-off needs no
    // inspection.
    if lock.config.waiting() == Waiting::Block {
        sleep_until(began + FIRST_MOMENT).await;
        pause = pause.max(FIRST_MOMENT);
    }

    let inspect = || timeout(lock.config.attempt_timeout(), lock.store.inspect(&lock.name));
    while !matches!(inspect().await, Ok(Ok(Inspection::Shared { .. }))) {
        sleep(pause).await;
        pause = longest.min(pause * 2);
    }
}

/// Waits for the turnstile and keeps it. The writers of a process share one attempt at it too.
async fn hold(turnstile: &Arc<LockContext>, held: &mut Option<Guard>) -> Infallible {
    loop {
        match lease::acquire_queued(turnstile, Mode::Plain, Wait::Forever, false).await {
            Ok(guard) => {
                let guard = held.insert(guard);
                // So that an operator can see which writer holds off the readers.
                identify(guard.view()).await;
                guard.lost().await
            }
            Err(error) if error.kind() == ErrorKind::Closed => pending().await,
            Err(error) => {
                tracing::warn!(lock = %turnstile.name, %error, "readers can overtake this writer");
                pending().await
            }
        };
        *held = None;
    }
}
