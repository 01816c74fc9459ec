//! Steps a queue until it is idle.

use std::{
    future::poll_fn,
    mem,
    panic::{AssertUnwindSafe, catch_unwind},
    pin::Pin,
    sync::Arc,
    task::Poll,
    time::Duration,
};

use tenure_support::locked;
use tokio::time::{Instant, Sleep, sleep_until};

use super::{
    mailbox::{Mailbox, Message},
    queue::Queue,
};
use crate::context::LockContext;

/// The pause before the next step after a panic, such as that of a lock's clock.
const RETRY: Duration = Duration::from_millis(1);

pub(super) async fn serve(mailbox: Mailbox, lock: Arc<LockContext>) {
    let (mut queue, mut alarm) = (Queue::new(lock), None::<Pin<Box<Sleep>>>);
    poll_fn(|cx| {
        let mut mail = locked(&mailbox);
        mail.task = Some(cx.waker().clone());
        let messages = mem::take(&mut mail.messages);
        drop(mail);
        for message in messages {
            drop(catch_unwind(AssertUnwindSafe(|| match message {
                Message::Join(caller) => queue.join(caller),
                Message::Leave(id, _delays_exit) => queue.leave(id),
            })));
        }
        let due = catch_unwind(AssertUnwindSafe(|| queue.step(cx)));
        if let Some(due) = due.unwrap_or_else(|_| Some(Instant::now() + RETRY)) {
            let alarm = alarm.get_or_insert_with(|| Box::pin(sleep_until(due)));
            alarm.as_mut().reset(due);
            if alarm.as_mut().poll(cx).is_ready() {
                cx.waker().wake_by_ref();
            }
        }
        let mut mail = locked(&mailbox);
        if !queue.is_idle() || !mail.messages.is_empty() {
            return Poll::Pending;
        }
        mail.task = None;
        Poll::Ready(())
    })
    .await;
}
