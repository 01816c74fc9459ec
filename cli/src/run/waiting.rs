//! What a run does while it waits for the store and for its locks.

use std::{
    collections::BTreeSet,
    convert::Infallible,
    future::pending,
    io::{IsTerminal, stderr},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use nix::{
    libc,
    unistd::{getpgrp, getpid, tcgetpgrp},
};
use tenure::{AcquireError, Clock as _, Due, ErrorKind, MultiGuard, Request, Store, SystemClock};
use terminal_size::{Width, terminal_size_of};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout, timeout_at},
};

use super::{
    ancestors::{Obstacle, StoreIdentity},
    report::{Report, waiting_line},
    signals::{Signals, TERMINATING},
    target::Target,
    terminal::suspend,
};
use crate::{
    duration::typed,
    exit::Failure,
    limits,
    output::{visible, write_error},
    store::{self, Address},
};

/// The pause between attempts to connect starts at this, and doubles up to [`LONGEST_PAUSE`].
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);
/// A shorter wait may end before a working store has answered once.
pub(super) const SHORT_WAIT: Duration = Duration::from_secs(1);
/// The time that the first connect gets even with a shorter `--wait`. It is enough to skip one hung
/// host, which takes 5 s.
const SHORTEST_CONNECT: Duration = Duration::from_secs(6);
/// For how long a waiter that has connected retries a refused login.
const REFUSED_LOGINS: Duration = Duration::from_secs(30);
/// The longest pause between two checks for application data in the way of a waiter.
const LONGEST_RECHECK: Duration = Duration::from_secs(30);

/// Connects, and retries for up to `wait` while the store may only be starting. Returns the store and
/// how long is left to wait for the lock.
pub(super) async fn connect(
    address: &Address,
    wait: Option<Duration>,
    attempt_timeout: Option<Duration>,
    report: &Report,
) -> Result<(Arc<dyn Store>, Option<Duration>), Failure> {
    let started = SystemClock::default().now();
    let Some(limit) = wait.filter(|limit| !limit.is_zero()) else {
        return Ok((address.open().await?, wait));
    };

    let gave_up = |failure: Failure| Failure {
        text: format!("{}; gave up after --wait {}", failure.text, typed(limit)),
        ..failure
    };

    // The first attempt.
    let first_timeout = limit.max(SHORTEST_CONNECT).max(attempt_timeout.unwrap_or_default());
    let mut error = match timeout(first_timeout, address.connect()).await {
        Ok(Ok(store)) => {
            // A slow connect counts against the wait, but leaves time to request the lock.
            let taken = SystemClock::default().now().saturating_since(started);
            let left = limit.saturating_sub(taken.saturating_sub(SHORT_WAIT));
            return Ok((store, Some(left.max(limit.min(SHORTEST_CONNECT)))));
        }
        Ok(Err(error)) => error,
        Err(_) => {
            let failure = Failure::unavailable(format_args!("{address}: no connection in time"));
            return Err(gave_up(failure.caused_by(ErrorKind::Unreachable, None)));
        }
    };

    // Retry with growing pauses, and report each distinct failure once.
    let left = || limit.saturating_sub(SystemClock::default().now().saturating_since(started));
    let mut pause = FIRST_PAUSE;
    let mut reported = BTreeSet::new();
    while error.is_temporary() {
        let failure = Failure::from(error);
        if let Some(limit_reached) = limits::reached(&failure) {
            return Err(limit_reached);
        }
        if !left().is_zero() && reported.insert(failure.text.clone()) {
            report.no_answer(&failure);
        }
        let retry = async {
            sleep(pause).await;
            address.connect().await
        };
        error = match timeout(left(), retry).await {
            Ok(Ok(store)) => return Ok((store, Some(left()))),
            Ok(Err(error)) => error,
            Err(_) => return Err(gave_up(failure)),
        };
        pause = LONGEST_PAUSE.min(pause * 2);
    }
    Err(error.into())
}

/// Calls `attempt` with what is left of `wait`, and again while the store refuses a login that has
/// worked before: a new password may reach the server before it reaches its file.
pub(super) async fn retry_refused_logins<G>(
    wait: Option<Duration>,
    attempt: impl AsyncFn(Option<Duration>) -> Result<G, AcquireError>,
) -> Result<G, AcquireError> {
    let started = Instant::now();
    let mut left = wait;
    let mut refused_since = None;
    loop {
        let attempt_started = Instant::now();
        let result = attempt(left).await;
        let is_refused = matches!(&result, Err(error) if error.kind() == ErrorKind::Authentication);
        // After a long attempt, the login has worked in between, so this is a new series.
        if attempt_started.elapsed() > REFUSED_LOGINS {
            refused_since = None;
        }
        let has_time = wait
            .is_none_or(|wait| started.elapsed() + LONGEST_PAUSE + SHORT_WAIT < wait)
            && refused_since.get_or_insert_with(Instant::now).elapsed() < REFUSED_LOGINS;
        if !is_refused || !has_time {
            return result;
        }
        sleep(LONGEST_PAUSE).await;
        left = wait.map(|wait| wait.saturating_sub(started.elapsed()));
    }
}

/// Acquires `locks` within `wait`. A short wait gets one whole attempt, like `--no-wait`, so that it
/// does not fail on a free lock.
pub(super) async fn acquire(
    locks: &Request,
    wait: Option<Duration>,
) -> Result<(MultiGuard, Option<Due>), AcquireError> {
    let Some(limit) = wait.filter(|limit| *limit < SHORT_WAIT) else {
        return locks.acquire_locks(wait).await;
    };
    let started = SystemClock::default().now();
    let first = locks.acquire_locks(Some(Duration::ZERO)).await;
    let left = limit.saturating_sub(SystemClock::default().now().saturating_since(started));
    if left.is_zero() || !matches!(first, Err(AcquireError::Busy(_))) {
        return first;
    }
    match locks.acquire_locks(Some(left)).await {
        // If the second attempt fails temporarily, the first answer stands: the lock is busy.
        Err(AcquireError::Failed(error)) if !store::is_permanent(&error) => first,
        second => second,
    }
}

/// Reports who holds each lock that the store refuses, and again if a key that may be application data
/// gets in the way. Returns only if the wait can never end.
pub(super) async fn report_holders(
    targets: &[Target],
    contended: &mut watch::Receiver<usize>,
    store_identity: &StoreIdentity,
    report: &Report,
) {
    let has_status_line = report.is_interactive() && stderr().is_terminal() && !in_background();
    let mut line = StatusLine::default();
    // The indices of the targets whose holders have been read.
    let mut checked = BTreeSet::new();
    let mut warned = BTreeSet::new();
    let mut pause = Duration::from_secs(1);
    let mut recheck = pin!(sleep(pause));
    loop {
        let is_due = tokio::select! {
            () = &mut recheck, if !checked.is_empty() => true,
            changed = contended.changed() => match changed {
                Ok(()) => false,
                Err(_) => return pending().await,
            },
        };
        let index = *contended.borrow_and_update();
        let target = &targets[index];
        let is_new = checked.insert(index);
        if !is_new && !is_due {
            continue;
        }

        let holders = target.holders().await;
        recheck.set(sleep(pause));
        if !has_status_line {
            pause = LONGEST_RECHECK.min(pause * 2);
        }

        if let Some(obstacle) = store_identity.obstacle(target, &holders, !is_new) {
            let is_deadlock = !matches!(obstacle, Obstacle::Possible(_));
            if is_new || is_deadlock {
                line = StatusLine::default();
                report.obstacle(&target.name, &holders, obstacle);
            }
            if is_deadlock {
                return;
            }
        }

        let has_new_warning =
            holders.warnings.first().is_some_and(|text| warned.insert(text.clone()));
        // The status line would cut a warning short.
        if has_new_warning || (is_new && !has_status_line) {
            line = StatusLine::default();
            report.waiting(&target.name, &holders);
        } else if has_status_line && !in_background() {
            line.show(&visible(waiting_line(&target.name, &holders).as_bytes()));
        }
    }
}

/// Returns whether another job is in the foreground, whose output a status line would overwrite.
fn in_background() -> bool {
    tcgetpgrp(stderr()).is_ok_and(|group| group != getpgrp())
}

/// Reports each distinct failure of the store once. Returns only if this process has reached a resource
/// limit.
pub(super) async fn report_failures(
    last_failure: &mut watch::Receiver<Failure>,
    report: &Report,
) -> Failure {
    let mut reported = BTreeSet::new();
    while last_failure.changed().await.is_ok() {
        let failure = last_failure.borrow_and_update().clone();
        // An invalid name ends the wait, which reports it.
        if failure.kind != ErrorKind::InvalidArgument && reported.insert(failure.text.clone()) {
            if stderr().is_terminal() {
                erase_line();
            }
            if let Some(limit) = limits::reached(&failure) {
                return limit;
            }
            report.no_answer(&failure);
        }
    }
    pending().await
}

/// Calls `report` once for each kind of failure of the store after this call.
pub(super) fn each_failure(
    last_failure: &mut watch::Receiver<Failure>,
    report: impl Fn(&Failure),
) -> impl Future<Output = Infallible> {
    last_failure.mark_unchanged();
    async move {
        let mut reported = BTreeSet::new();
        while last_failure.changed().await.is_ok() {
            let failure = last_failure.borrow_and_update().clone();
            if reported.insert((failure.kind.as_str(), failure.server_code.clone())) {
                report(&failure);
            }
        }
        pending().await
    }
}

/// Waits for two [`fatal`] signals, and calls `notice` between them. Signals within a second count as
/// one, because a wrapper such as timeout(1) sends its signal twice.
pub(super) async fn fatal_twice(signals: &mut Signals, notice: impl FnOnce()) {
    fatal(signals).await;
    let end = Instant::now() + Duration::from_secs(1);
    while timeout_at(end, fatal(signals)).await.is_ok() {}
    notice();
    fatal(signals).await;
}

/// Waits for a signal that ends a wait, and returns it. Suspends this process on TSTP.
pub(super) async fn fatal(signals: &mut Signals) -> i32 {
    loop {
        match signals.next().await {
            libc::SIGTSTP => {
                suspend(getpid());
            }
            signal if TERMINATING.contains(&signal) => return signal,
            _ => {}
        }
    }
}

/// A line on the terminal that is updated in place, and erased when it is dropped.
#[derive(Debug, Default)]
struct StatusLine {
    shown: bool,
}

impl StatusLine {
    fn show(&mut self, text: &str) {
        let width = terminal_size_of(stderr()).map_or(80, |(Width(width), _)| usize::from(width));
        // The last column stays free: a terminal that wraps there would leave lines behind.
        let text: String = text.chars().take(width.saturating_sub(1)).collect();
        self.shown = true;
        write_error(&format!("\r\x1b[K{text}"));
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        if self.shown {
            erase_line();
        }
    }
}

fn erase_line() {
    write_error("\r\x1b[K");
}
