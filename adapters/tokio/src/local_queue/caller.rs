//! What passes between the callers, on any thread, and their queue.

use std::{
    future::poll_fn,
    mem,
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, Mutex},
    task::{Poll, Waker},
};

use tenure_core::{Instant, Token, Wait};
use tenure_support::locked;
use tokio::sync::mpsc::UnboundedSender;

use crate::{
    contention::{Epoch, Key, Mode, Obstacle},
    context::LockContext,
    driver::Driver,
    engine::metrics,
    error::AcquireError,
    process::{exit::PendingRelease, fork::Generation, thread},
};

pub(super) type Mailbox = UnboundedSender<Message>;
type Decision = Result<(Driver, Token), AcquireError>;

pub(super) enum Message {
    Join(Arc<Caller>),
    /// An exit waits until the attempt has been given up, if it has no other waiter.
    Leave(Arc<Caller>, PendingRelease),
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
    /// The middle and the end of its timeout.
    pub(super) timeout: Option<(Instant, Instant)>,
    /// The lock's highest token at the call.
    pub(super) seen: Option<Token>,
    reply: Mutex<Reply>,
}

#[derive(Default)]
struct Reply {
    decision: Option<Decision>,
    /// Whether the wait was decided or cancelled.
    has_ended: bool,
    was_contended: bool,
    needs_turnstile: bool,
    waker: Option<Waker>,
}

/// A waiter's own end. Dropping it leaves the queue, or releases a grant that was not taken.
pub(crate) struct Call {
    mailbox: Mailbox,
    caller: Arc<Caller>,
    generation: Generation,
}

impl Call {
    pub(super) fn join(
        mailbox: Mailbox,
        lock: &Arc<LockContext>,
        mode: Mode,
        wait: Wait,
        needs_more: bool,
    ) -> Self {
        let timeout = if let Wait::Until(end) = wait {
            let now = lock.now();
            Some((now.checked_add(end.saturating_since(now) / 2).unwrap_or(end), end))
        } else {
            None
        };
        let (since, seen, reply) = (Epoch::begin(), lock.highest_token(), Mutex::default());
        let caller = Arc::new(Caller {
            since,
            lock: Arc::clone(lock),
            mode,
            needs_more,
            timeout,
            seen,
            reply,
        });
        drop(mailbox.send(Message::Join(Arc::clone(&caller))));
        Self { mailbox, caller, generation: Generation::current() }
    }

    pub(super) async fn answered(&self) {
        self.wait_for(|reply| (reply.has_ended || reply.needs_turnstile).then_some(())).await;
    }

    pub(super) async fn granted(&self) -> Decision {
        let decision = self.wait_for(|reply| reply.decision.take()).await;
        decision.unwrap_or_else(|| Err(AcquireError::Failed(thread::forked())))
    }

    /// Returns `None` in a forked child.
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
            return mem::forget(Arc::clone(&self.caller));
        }
        let ended = Reply { has_ended: true, ..Reply::default() };
        let reply = mem::replace(&mut *locked(&self.caller.reply), ended);
        if !reply.has_ended {
            drop(
                self.mailbox
                    .send(Message::Leave(Arc::clone(&self.caller), PendingRelease::begin())),
            );
        }
    }
}

impl Caller {
    /// Ends the wait with the result of `decide`, which is not called if the wait was cancelled.
    pub(super) fn finish(&self, decide: impl FnOnce() -> Option<Decision>) {
        self.update(|reply| (reply.decision, reply.has_ended) = (decide(), true));
    }

    pub(super) fn fail(&self, error: AcquireError) {
        self.finish(|| Some(Err(error)));
    }

    /// Has a writer hold off readers.
    pub(super) fn take_turnstile(&self) {
        self.update(|reply| reply.needs_turnstile = true);
    }

    /// Runs the lock's callback. The mutex ensures that none runs after a cancellation.
    pub(super) fn notify(&self, obstacle: &Obstacle) {
        let mut reply = locked(&self.reply);
        // One callback's panic must not keep the others waiting. The panic hook has reported it.
        drop(catch_unwind(AssertUnwindSafe(|| match obstacle {
            _ if reply.has_ended => {}
            Ok(holder) => {
                if !mem::replace(&mut reply.was_contended, true) {
                    metrics::contended();
                }
                self.lock.notify_contended(*holder);
            }
            Err(error) => self.lock.notify_failure(error),
        })));
        drop(reply);
        if obstacle.is_ok() && self.mode.is_eager_writer() {
            self.take_turnstile();
        }
    }

    fn update(&self, update: impl FnOnce(&mut Reply)) {
        let mut reply = locked(&self.reply);
        if !reply.has_ended {
            update(&mut reply);
        }
        let waker = reply.waker.take();
        drop(reply);
        waker.into_iter().for_each(Waker::wake);
    }
}
