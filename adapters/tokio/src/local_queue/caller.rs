//! The messages and replies between the callers, on any thread, and their queue.

use std::{
    future::poll_fn,
    mem,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex, MutexGuard},
    task::{Poll, Waker},
};

use tenure_core::{Instant, Token, Wait};
use tenure_support::locked;
use tokio::sync::mpsc::UnboundedSender;

use crate::{
    contention::{Demand, Epoch, Key, Mode, Obstacle},
    context::LockContext,
    driver::Driver,
    engine::metrics,
    error::AcquireError,
    process::{exit::PendingRelease, fork::Generation, thread},
    wakes::Wakes,
};

pub(super) type Mailbox = UnboundedSender<Message>;
type Decision = Result<(Driver, Token), AcquireError>;

/// A message to the task that runs the local queues.
pub(super) enum Message {
    Join(Arc<Caller>),
    /// The caller has given up. The `PendingRelease` delays the process's exit until the attempt is
    /// cancelled, if no other waiter needs it.
    Leave(Arc<Caller>, PendingRelease),
    /// The queue with this key has something to do.
    Wake(Key),
    WakeAll,
}

/// A waiter, as its queue sees it.
pub(super) struct Caller {
    /// The start of the call, which is also its position in the queue.
    pub(super) since: Epoch,
    pub(super) lock: Arc<LockContext>,
    pub(super) mode: Mode,
    /// Whether it acquires another lock after this one, within the same timeout.
    pub(super) needs_more: bool,
    pub(super) timeout: Option<Timeout>,
    /// The lock's highest token at the call.
    pub(super) seen: Option<Token>,
    reply: Mutex<Reply>,
}

/// The middle and the end of a caller's timeout, on its lock's clock.
#[derive(Clone, Copy)]
pub(super) struct Timeout {
    pub(super) half: Instant,
    pub(super) end: Instant,
}

/// What the queue has told a caller so far.
#[derive(Default)]
struct Reply {
    decision: Option<Decision>,
    /// Whether the wait was decided or cancelled.
    has_ended: bool,
    was_contended: bool,
    needs_turnstile: bool,
    needs_last_try: bool,
    waker: Option<Waker>,
}

/// The caller's handle to its wait. Dropping it leaves the queue, or releases a grant that the
/// caller has not taken.
pub(crate) struct Call {
    mailbox: Mailbox,
    caller: Arc<Caller>,
    generation: Generation,
}

impl Timeout {
    fn of(lock: &LockContext, wait: Wait) -> Option<Self> {
        let Wait::Until(end) = wait else { return None };
        let now = lock.now();
        let half = now.checked_add(end.saturating_since(now) / 2).unwrap_or(end);
        Some(Self { half, end })
    }
}

impl Call {
    pub(super) fn join(
        mailbox: Mailbox,
        lock: &Arc<LockContext>,
        mode: Mode,
        wait: Wait,
        needs_more: bool,
    ) -> Self {
        let caller = Arc::new(Caller {
            timeout: Timeout::of(lock, wait),
            since: Epoch::begin(),
            lock: Arc::clone(lock),
            mode,
            needs_more,
            seen: lock.highest_token(),
            reply: Mutex::default(),
        });

        drop(mailbox.send(Message::Join(Arc::clone(&caller))));
        Self { mailbox, caller, generation: Generation::current() }
    }

    /// Waits until the wait is decided, or this writer should take the turnstile.
    pub(super) async fn answered(&self) {
        self.wait_for(|reply| (reply.has_ended || reply.needs_turnstile).then_some(())).await;
    }

    /// Waits until the wait is decided, and returns the lease or the error.
    pub(super) async fn granted(&self) -> Decision {
        let decision = self.wait_for(|reply| reply.decision.take()).await;
        decision.unwrap_or_else(|| Err(AcquireError::Failed(thread::forked())))
    }

    /// Returns whether the wait, which has ended as busy, is followed by a last try.
    pub(super) fn needs_last_try(&self) -> bool {
        locked(&self.caller.reply).needs_last_try
    }

    /// Waits until `find` finds something in the reply. Returns `None` in a forked child.
    fn wait_for<T>(&self, find: fn(&mut Reply) -> Option<T>) -> impl Future<Output = Option<T>> {
        poll_fn(move |cx| {
            if self.generation.is_inherited() {
                return Poll::Ready(None);
            }

            let mut reply = locked(&self.caller.reply);
            let found = find(&mut reply);
            if found.is_some() {
                return Poll::Ready(found);
            }

            reply.waker = Some(cx.waker().clone());
            Poll::Pending
        })
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if self.generation.is_inherited() {
            // The reply belongs to the parent process, so a forked child must never drop it.
            mem::forget(Arc::clone(&self.caller));
            return;
        }

        let ended = Reply { has_ended: true, ..Reply::default() };
        let reply = mem::replace(&mut *locked(&self.caller.reply), ended);
        if !reply.has_ended {
            let leave = Message::Leave(Arc::clone(&self.caller), PendingRelease::begin());
            drop(self.mailbox.send(leave));
        }
    }
}

impl Caller {
    /// Ends the wait with the lease of `driver`, or returns that if the wait was cancelled.
    pub(super) fn grant(
        &self,
        mut driver: Driver,
        token: Token,
        demand: Demand,
        wakes: &mut Wakes,
    ) -> Result<(), Driver> {
        let Some(reply) = self.pending_reply() else { return Err(driver) };
        driver.assign_to(&self.lock, self.seen, demand);
        decide(reply, Ok((driver, token)), wakes);
        Ok(())
    }

    pub(super) fn fail(&self, error: AcquireError) {
        if let Some(reply) = self.pending_reply() {
            decide(reply, Err(error), &mut Wakes::default());
        }
    }

    /// Tells the caller to make a last try once its wait has failed.
    pub(super) fn allow_last_try(&self) {
        if let Some(mut reply) = self.pending_reply() {
            reply.needs_last_try = true;
        }
    }

    /// Tells a writer to take the turnstile, which holds off readers.
    pub(super) fn take_turnstile(&self) {
        if let Some(mut reply) = self.pending_reply() {
            reply.needs_turnstile = true;
            unlock_and_wake(reply, &mut Wakes::default());
        }
    }

    /// Runs the lock's callback. The mutex ensures that none runs after a cancellation.
    pub(super) fn notify(&self, obstacle: &Obstacle) {
        let Some(mut reply) = self.pending_reply() else { return };
        let run_callback = || match obstacle {
            Ok(holder) => {
                if !reply.was_contended {
                    reply.was_contended = true;
                    metrics::contended();
                }
                self.lock.notify_contended(*holder);
            }
            Err(error) => self.lock.notify_failure(error),
        };
        // One callback's panic must not keep the others waiting. The panic hook has reported it.
        drop(catch_unwind(AssertUnwindSafe(run_callback)));
        drop(reply);

        if obstacle.is_ok() && self.mode.is_eager_writer() {
            self.take_turnstile();
        }
    }

    /// Locks the reply, unless the wait has ended.
    fn pending_reply(&self) -> Option<MutexGuard<'_, Reply>> {
        let reply = locked(&self.reply);
        if reply.has_ended { None } else { Some(reply) }
    }
}

fn decide(mut reply: MutexGuard<'_, Reply>, decision: Decision, wakes: &mut Wakes) {
    reply.decision = Some(decision);
    reply.has_ended = true;
    unlock_and_wake(reply, wakes);
}

fn unlock_and_wake(mut reply: MutexGuard<'_, Reply>, wakes: &mut Wakes) {
    let waker = reply.waker.take();
    drop(reply);
    if let Some(waker) = waker {
        wakes.add(waker);
    }
}
