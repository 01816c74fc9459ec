//! The points at which an exploration can pause a *side*: the function under test, or its rival.

use std::{
    collections::VecDeque,
    future::poll_fn,
    pin::pin,
    sync::{Arc, Mutex},
    task::Poll,
};

use tenure_pauses::Point;
use tenure_support::locked;
use tokio::sync::oneshot;

use super::participant::Participant;

tokio::task_local! {
    static CURRENT: Arc<Gate>;
}

/// Marks a point at which [`explore_pauses`](super::explore_pauses) pauses the calling function.
///
/// `label` names the point in a failure's timeline. Outside of an exploration, and in a task that
/// the function has spawned, this does nothing.
pub async fn checkpoint(label: &str) {
    if let Ok(Some(resumed)) = CURRENT.try_with(|gate| gate.reach(label)) {
        // The sender is dropped to resume.
        let _ = resumed.await;
    }
}

/// Where one side's checkpoints wait, in the order of their arrival.
pub(super) struct Gate {
    pub(super) participant: Arc<Participant>,
    waiters: Mutex<VecDeque<oneshot::Sender<()>>>,
}

impl Gate {
    pub(super) fn new(participant: Arc<Participant>) -> Arc<Self> {
        Arc::new(Self { participant, waiters: Mutex::default() })
    }

    /// Runs `work`, whose checkpoints stop at this gate.
    pub(super) async fn control<F: Future>(self: &Arc<Self>, work: F) -> F::Output {
        CURRENT.scope(Arc::clone(self), work).await
    }

    pub(super) fn resume(&self) {
        drop(locked(&self.waiters).pop_front());
    }

    /// Reports a checkpoint. Returns a receiver to wait on, or `None` if the side may go on.
    fn reach(&self, label: &str) -> Option<oneshot::Receiver<()>> {
        if self.participant.reach(Point::User(label)) {
            return None;
        }

        let (resume, resumed) = oneshot::channel();
        locked(&self.waiters).push_back(resume);
        Some(resumed)
    }
}

/// Runs `work` with a checkpoint after each of its waits. The caller must poll only when it is
/// woken.
///
/// The checkpoint comes after the wake-up, so that a paused side has no database statement in
/// flight.
pub(super) async fn at_every_await<F: Future>(work: F) -> F::Output {
    // Tokio's cooperative budget would add waits that depend on the other side.
    let mut work = pin!(tokio::task::unconstrained(work));

    loop {
        let polled = poll_fn(|cx| Poll::Ready(work.as_mut().poll(cx))).await;
        if let Poll::Ready(output) = polled {
            return output;
        }

        next_poll().await;
        checkpoint("after a wait").await;
    }
}

/// Waits until the task is polled again, without waking it.
async fn next_poll() {
    let mut was_polled = false;
    poll_fn(|_| {
        if was_polled {
            return Poll::Ready(());
        }
        was_polled = true;
        Poll::Pending
    })
    .await;
}
