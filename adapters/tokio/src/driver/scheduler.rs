//! Steps all leases of one runtime in a single task.

use std::{
    collections::VecDeque,
    mem,
    panic::{AssertUnwindSafe, catch_unwind},
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Wake, Waker},
    time::Duration,
};

use tenure_support::locked;
use tokio::{
    runtime::{Handle, Id, RuntimeFlavor},
    task::{coop::unconstrained, yield_now},
    time::{Instant, Sleep, sleep_until},
};

use super::{
    batch::{Batches, Renewable},
    timers::{Tick, Timers},
};
use crate::{sleep::MAX_SLEEP, wakes::Wakes};

/// How many jobs run before the scheduler yields. It also bounds a batch of renewals, in which each
/// lease waits for all the others.
const JOBS_PER_PASS: usize = 1_024;

/// What a scheduler runs: a lease.
pub(super) trait Job: Renewable + Sized {
    /// Does a bounded amount of work, because the job was queued or its timer `fired`.
    fn run(self: Arc<Self>, fired: Option<Tick>, batches: &mut Batches<Self>, wakes: &mut Wakes);
}

/// Runs the jobs of one runtime when they are woken or their timers fire.
///
/// One tokio task serves all jobs, and exists only while one of them is ready or due. The scheduler
/// keeps a job alive for as long as it is queued or has a timer.
pub(super) struct Scheduler<J> {
    runtime: Handle,
    queue: Mutex<Queue<J>>,
    /// A tokio timer that starts the task when the first job is due. It has its own mutex, because
    /// it can fire, and then lock `queue`, while it is being set.
    alarm: Mutex<Option<Pin<Box<Sleep>>>>,
}

struct Queue<J> {
    ready: VecDeque<Arc<J>>,
    timers: Timers<J>,
    task: TaskState,
    /// How many jobs were ever added to `ready`.
    pushed: u64,
    /// How many of those have run. Unlike `ready`, this accounts for the pass in progress.
    #[cfg(feature = "testing")]
    finished: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TaskState {
    Idle,
    Running,
    /// The runtime has shut down.
    Stopped,
}

impl<J: Job> Scheduler<J> {
    pub(super) fn new(runtime: Handle) -> Arc<Self> {
        // The timers must read the time of this runtime, which a test may have paused.
        let timers = {
            let _time_of = runtime.enter();
            Timers::new()
        };
        let queue = Queue {
            ready: VecDeque::new(),
            timers,
            task: TaskState::Idle,
            pushed: 0,
            #[cfg(feature = "testing")]
            finished: 0,
        };
        Arc::new(Self { runtime, queue: Mutex::new(queue), alarm: Mutex::new(None) })
    }

    pub(super) fn runtime_id(&self) -> Id {
        self.runtime.id()
    }

    pub(super) fn is_stopped(&self) -> bool {
        locked(&self.queue).task == TaskState::Stopped
    }

    /// Returns the jobs that are queued or have a timer. One that does both appears twice.
    pub(super) fn jobs(&self) -> Vec<Arc<J>> {
        let queue = locked(&self.queue);
        queue.ready.iter().chain(queue.timers.jobs()).cloned().collect()
    }

    /// Queues `job` to run soon.
    pub(super) fn push(self: &Arc<Self>, job: Arc<J>) {
        let mut queue = locked(&self.queue);
        if queue.task == TaskState::Stopped {
            return;
        }
        queue.ready.push_back(job);
        queue.pushed += 1;
        let is_idle = queue.task == TaskState::Idle;
        drop(queue);
        if is_idle {
            self.start();
        }
    }

    /// Returns a function that tells whether any job that is queued now has yet to run.
    #[cfg(feature = "testing")]
    pub(super) fn backlog(&self) -> impl Fn() -> bool {
        let pushed = locked(&self.queue).pushed;
        move || {
            let queue = locked(&self.queue);
            queue.finished < pushed && queue.task != TaskState::Stopped
        }
    }

    /// Makes `job` run within `delay`, or cancels its timer if there is no `delay`. `timer` is
    /// where the job remembers its timer.
    pub(super) fn set_timer(
        self: &Arc<Self>,
        job: &Arc<J>,
        timer: &mut Option<Tick>,
        delay: Option<Duration>,
    ) {
        let mut queue = locked(&self.queue);
        let new = delay.map(|delay| queue.timers.after(delay));

        // An existing timer that fires earlier is kept. At worst it causes one needless run, and
        // most leases are released before it fires.
        if matches!((*timer, new), (Some(old), Some(new)) if old <= new) {
            return;
        }
        if let Some(old) = timer.take() {
            queue.timers.remove(old, job);
        }

        let (Some(new), Some(delay)) = (new, delay) else { return };
        if queue.task == TaskState::Stopped {
            return;
        }
        queue.timers.insert(new, job);
        *timer = Some(new);

        // A running task sets the alarm when it ends.
        if queue.task == TaskState::Idle {
            drop(queue);
            self.set_alarm(delay);
        }
    }

    /// Starts the task within `delay`, and soon enough to notice a suspend.
    fn set_alarm(self: &Arc<Self>, delay: Duration) {
        let at = Instant::now() + delay.min(MAX_SLEEP);
        let mut alarm = locked(&self.alarm);
        let sleep = match &mut *alarm {
            Some(sleep) if !sleep.is_elapsed() && sleep.deadline() <= at => return,
            Some(sleep) => {
                sleep.as_mut().reset(at);
                sleep
            }
            None => {
                let _timer_of = self.runtime.enter();
                alarm.insert(Box::pin(sleep_until(at)))
            }
        };

        // Polling registers the scheduler as the alarm's waker.
        let waker = Waker::from(Arc::clone(self));
        let polled = Pin::new(&mut unconstrained(sleep)).poll(&mut Context::from_waker(&waker));
        drop(alarm);
        if polled.is_ready() {
            self.start();
        }
    }

    /// Spawns the scheduler's task, unless it is running or the runtime has shut down.
    fn start(self: &Arc<Self>) {
        let mut queue = locked(&self.queue);
        if queue.task != TaskState::Idle {
            return;
        }
        queue.task = TaskState::Running;
        drop(queue);

        let task = SchedulerTask(Some(Arc::clone(self)));
        self.runtime.spawn(unconstrained(task.run()));
        if self.runtime.runtime_flavor() != RuntimeFlavor::CurrentThread {
            // A worker keeps the task that it spawned last for itself, and the caller may go on to
            // block that worker. A second task makes the first available to the others.
            self.runtime.spawn(async {});
        }
    }

    /// Runs the jobs whose timers are due, and returns whether that started any renewals.
    fn run_due(&self) -> bool {
        let due = locked(&self.queue).timers.take_due(JOBS_PER_PASS);
        self.run_jobs(due.into_iter().map(|(tick, job)| (Some(tick), job)))
    }

    fn run_ready(&self) {
        let mut queue = locked(&self.queue);
        let count = queue.ready.len().min(JOBS_PER_PASS);
        let ready: Vec<_> = queue.ready.drain(..count).collect();
        drop(queue);
        self.run_jobs(ready.into_iter().map(|job| (None, job)));
    }

    /// Runs the jobs and sends their renewals in batches. Returns whether there were any renewals.
    fn run_jobs(&self, jobs: impl Iterator<Item = (Option<Tick>, Arc<J>)>) -> bool {
        let mut batches = Batches::new();
        let mut wakes = Wakes::default();
        for (fired, job) in jobs {
            // One job's panic must not end the others. The panic hook has reported it.
            drop(catch_unwind(AssertUnwindSafe(|| job.run(fired, &mut batches, &mut wakes))));
        }

        let batches = batches.take();
        let has_renewals = !batches.is_empty();
        for batch in batches {
            self.runtime.spawn(batch.send());
        }
        has_renewals
    }

    /// Ends the task and sets the alarm, unless there is more to do.
    fn try_to_idle(self: &Arc<Self>) -> bool {
        let mut queue = locked(&self.queue);
        #[cfg(feature = "testing")]
        {
            queue.finished = queue.pushed - queue.ready.len() as u64;
        }

        let delay = queue.timers.until_first();
        if !queue.ready.is_empty() || delay == Some(Duration::ZERO) {
            return false;
        }

        queue.task = TaskState::Idle;
        queue.ready.shrink_to(JOBS_PER_PASS);
        drop(queue);
        if let Some(delay) = delay {
            self.set_alarm(delay);
        }
        true
    }
}

/// The waker of the alarm.
impl<J: Job> Wake for Scheduler<J> {
    fn wake(self: Arc<Self>) {
        self.start();
    }
}

/// The scheduler's task. The runtime drops it unfinished only when it shuts down.
struct SchedulerTask<J>(Option<Arc<Scheduler<J>>>);

impl<J: Job> SchedulerTask<J> {
    async fn run(mut self) {
        while let Some(scheduler) = &self.0 {
            let has_started_renewals = scheduler.run_due();
            if has_started_renewals {
                // Renewals reach the store before the requests of waiters.
                yield_now().await;
            }
            scheduler.run_ready();

            if scheduler.try_to_idle() {
                self.0 = None;
            } else {
                yield_now().await;
            }
        }
    }
}

impl<J> Drop for SchedulerTask<J> {
    fn drop(&mut self) {
        let Some(scheduler) = &self.0 else { return };
        let mut queue = locked(&scheduler.queue);
        queue.task = TaskState::Stopped;
        let ready = mem::take(&mut queue.ready);
        let timed = queue.timers.take_all();

        // Dropping a job can wake another, which locks the queue.
        drop(queue);
        drop(ready);
        drop(timed);
    }
}
