use std::{
    collections::BTreeSet,
    convert::Infallible,
    future::pending,
    io::{IsTerminal, stderr},
    time::Duration,
};

use nix::{
    libc,
    unistd::{getpgrp, getpid, tcgetpgrp},
};
use tenure::{Inspection, Lock};
use terminal_size::{Width, terminal_size_of};
use tokio::{
    sync::{Notify, watch},
    time::{sleep, timeout},
};

use super::{report::Report, signals::Signals, terminal::suspend};
use crate::output::write_error;

/// Says who has the lock, once somebody else has. `contended` is told whenever the store answers so.
pub(super) async fn narrate(lock: &Lock, contended: &Notify, report: &Report) -> Infallible {
    contended.notified().await;
    if report.json || report.quiet || !stderr().is_terminal() || in_background() {
        report.waiting(&look(lock).await);
        return pending().await;
    }
    let mut line = StatusLine::default();
    loop {
        let text = report.waiting_line(&look(lock).await);
        if !in_background() {
            line.show(&text);
        }
        sleep(Duration::from_secs(1)).await;
    }
}

/// Somebody else writes to the terminal now, and would have it overwritten.
fn in_background() -> bool {
    tcgetpgrp(stderr()).is_ok_and(|group| group != getpgrp())
}

/// Says why there is no answer, once for each reason.
pub(super) async fn complain(trouble: &mut watch::Receiver<String>, report: &Report) -> Infallible {
    let mut said = BTreeSet::new();
    while trouble.changed().await.is_ok() {
        let text = trouble.borrow_and_update().clone();
        if said.insert(text.clone()) {
            if stderr().is_terminal() {
                erase_line();
            }
            report.no_answer(&text);
        }
    }
    pending().await
}

/// What the store shows of the lock; as good as free if it does not answer.
pub(super) async fn look(lock: &Lock) -> Inspection {
    let look = lock.store().inspect(lock.name());
    match timeout(lock.config().attempt_timeout(), look).await {
        Ok(Ok(seen)) => seen,
        Ok(Err(_)) | Err(_) => Inspection::Free,
    }
}

/// The next signal that ends the waiting.
pub(super) async fn fatal(signals: &mut Signals) -> i32 {
    loop {
        match signals.next().await {
            libc::SIGTSTP => {
                suspend(getpid());
            }
            signal @ (libc::SIGHUP | libc::SIGINT | libc::SIGQUIT | libc::SIGTERM) => {
                return signal;
            }
            _ => {}
        }
    }
}

/// One line of a terminal, written over and over, and erased in the end.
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
