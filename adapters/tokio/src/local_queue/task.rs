//! The task on Tenure's thread that steps every queue.
//!
//! With a task for each queue, the runtime would start them one at a time, and their requests would
//! not share a batch.

use std::{
    collections::hash_map::Entry,
    mem,
    panic::{AssertUnwindSafe, catch_unwind},
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Wake, Waker},
    time::Duration,
};

use foldhash::HashMap;
use tenure_core::Access;
use tenure_store::StoreError;
use tenure_support::locked;
use tokio::{
    runtime::Id,
    sync::mpsc::{UnboundedReceiver, unbounded_channel},
    task::{coop::unconstrained, yield_now},
    time::{Instant, Sleep, sleep_until},
};

use super::{
    caller::{Mailbox, Message},
    lone_waiter::LoneWaiter,
    queue::LocalQueue,
};
use crate::{
    contention::Key,
    process::{fork::PerProcess, thread},
    wakes::Wakes,
};

/// The pause before the next step after a panic, such as that of a lock's clock.
const RETRY: Duration = Duration::from_millis(1);

/// How many messages are handled before the task yields.
const MESSAGES_PER_PASS: usize = 1_024;

/// The waiters for one lock, with the waker and the timer that cause their next step.
struct Running {
    stage: Stage,
    waker: Waker,
    alarm: Option<Pin<Box<Sleep>>>,
}

#[derive(Default)]
enum Stage {
    /// Nobody waits.
    #[default]
    Idle,
    Lone(LoneWaiter),
    Queue(Box<LocalQueue>),
}

/// Wakes one queue by sending its key to the task.
struct QueueWaker {
    mailbox: Mailbox,
    key: Key,
}

/// Returns the task's mailbox, and starts the task if necessary.
pub(super) fn mailbox() -> Result<Mailbox, StoreError> {
    /// Only simulations have more than one runtime.
    static MAILBOXES: PerProcess<Mutex<Vec<(Id, Mailbox)>>> = PerProcess::new();

    let runtime = thread::runtime()?;
    let mut all = locked(MAILBOXES.get());
    if let Some((_, mailbox)) = all.iter().find(|(id, _)| *id == runtime.id()) {
        return Ok(mailbox.clone());
    }

    let (mailbox, messages) = unbounded_channel();
    runtime.spawn(unconstrained(serve(mailbox.clone(), messages)));

    all.retain(|(_, mailbox)| !mailbox.is_closed());
    all.push((runtime.id(), mailbox.clone()));
    Ok(mailbox)
}

/// Makes each queue check whether its store was closed.
pub(crate) fn wake_all() {
    if let Ok(mailbox) = mailbox() {
        drop(mailbox.send(Message::WakeAll));
    }
}

async fn serve(mailbox: Mailbox, mut messages: UnboundedReceiver<Message>) {
    let mut queues = HashMap::default();
    let mut batch = Vec::new();
    loop {
        messages.recv_many(&mut batch, MESSAGES_PER_PASS).await;
        let mut wakes = Wakes::default();
        for message in batch.drain(..) {
            let handle = AssertUnwindSafe(|| handle(&mut queues, &mailbox, message, &mut wakes));
            // One queue's panic must not end the others. The panic hook has reported it.
            drop(catch_unwind(handle));
        }
        drop(wakes);

        if queues.is_empty() {
            queues.shrink_to(MESSAGES_PER_PASS);
        }
        if !messages.is_empty() {
            yield_now().await;
        }
    }
}

fn handle(
    queues: &mut HashMap<Key, Running>,
    mailbox: &Mailbox,
    message: Message,
    wakes: &mut Wakes,
) {
    let key = match &message {
        Message::Join(caller) | Message::Leave(caller, _) => {
            Key::new(&caller.lock, Access::Exclusive)
        }
        Message::Wake(key) => key.clone(),
        Message::WakeAll => {
            for running in queues.values() {
                running.waker.wake_by_ref();
            }
            return;
        }
    };

    let mut entry = match (queues.entry(key), &message) {
        (Entry::Occupied(entry), _) => entry,
        (Entry::Vacant(entry), Message::Join(_)) => {
            let waker = QueueWaker { mailbox: mailbox.clone(), key: entry.key().clone() };
            let waker = Waker::from(Arc::new(waker));
            entry.insert_entry(Running { stage: Stage::Idle, waker, alarm: None })
        }
        (Entry::Vacant(_), _) => return,
    };

    let running = entry.get_mut();
    let stepped = catch_unwind(AssertUnwindSafe(|| running.step(message, wakes)));
    let due = stepped.unwrap_or_else(|_panic| Some(Instant::now() + RETRY));

    if running.is_idle() {
        entry.remove();
    } else if let Some(due) = due {
        running.set_alarm(due);
    }
}

impl Running {
    /// Applies the message, and returns when to step again at the latest.
    fn step(&mut self, message: Message, wakes: &mut Wakes) -> Option<Instant> {
        let cx = Context::from_waker(&self.waker);
        let queue = match (mem::take(&mut self.stage), &message) {
            (Stage::Idle, Message::Join(caller)) => {
                // After a panic, the queue keeps the waiter and tries again.
                let start = AssertUnwindSafe(|| LoneWaiter::start(caller, &cx));
                if let Ok(Some(lone)) = catch_unwind(start) {
                    let due = lone.late_at;
                    self.stage = Stage::Lone(lone);
                    return due;
                }
                Box::new(LocalQueue::new(Arc::clone(&caller.lock)))
            }
            (Stage::Idle, _) => return None,
            (Stage::Lone(lone), Message::Wake(_)) if let Some(token) = lone.plain_grant(&cx) => {
                lone.pass_grant(token, wakes);
                return None;
            }
            (Stage::Lone(lone), _) => Box::new(lone.into_queue()),
            (Stage::Queue(queue), _) => queue,
        };

        self.stage = Stage::Queue(queue);
        let Stage::Queue(queue) = &mut self.stage else { return None };
        match message {
            Message::Join(caller) => queue.join(caller),
            Message::Leave(caller, _delays_exit) => queue.leave(caller.since),
            Message::Wake(_) | Message::WakeAll => {}
        }
        queue.step(&cx)
    }

    fn is_idle(&self) -> bool {
        match &self.stage {
            Stage::Idle => true,
            Stage::Lone(_) => false,
            Stage::Queue(queue) => queue.is_idle(),
        }
    }

    fn set_alarm(&mut self, due: Instant) {
        let alarm = self.alarm.get_or_insert_with(|| Box::pin(sleep_until(due)));
        alarm.as_mut().reset(due);

        let has_passed = alarm.as_mut().poll(&mut Context::from_waker(&self.waker)).is_ready();
        if has_passed {
            self.waker.wake_by_ref();
        }
    }
}

impl Wake for QueueWaker {
    fn wake(self: Arc<Self>) {
        drop(self.mailbox.send(Message::Wake(self.key.clone())));
    }
}
