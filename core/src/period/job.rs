use crate::Event;

/// Decides whether a job was told to stop, in which case its run must not be recorded (S42).
///
/// A job that obeys a stop signal often returns as if it had succeeded. Call
/// [`PeriodCheck::succeeded`](crate::PeriodCheck::succeeded) only if the job succeeded and ended
/// before any stop signal. To find out, report the signals and the job's end here, in the order in
/// which they happened.
///
/// # Examples
///
/// ```
/// use tenure_core::{Event, JobInput, JobProgress, LossReason};
///
/// let loss = JobInput::Lease(Event::Lost { reason: LossReason::Gone });
/// let mut stopped = JobProgress::default();
/// stopped.handle(loss);
/// stopped.handle(JobInput::Ended);
/// assert!(stopped.was_told_to_stop());
///
/// let mut finished = JobProgress::default();
/// finished.handle(JobInput::Ended);
/// finished.handle(loss);
/// assert!(!finished.was_told_to_stop());
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct JobProgress {
    /// The number of parts that have started and not ended.
    running: u32,
    /// Whether the last part has ended, and the job has not continued since.
    finished: bool,
    /// Whether a stop signal has come, before or after the job's end.
    signalled: bool,
    told_to_stop: bool,
}

/// An input of a [`JobProgress`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[non_exhaustive]
pub enum JobInput {
    /// An event of one of the job's leases or time limits. `Stopping` and `Lost` are stop signals,
    /// and other events are ignored.
    Lease(Event),
    /// The host has given the job a stop signal, such as a cancellation or `SIGTERM`.
    Stop,
    /// A part of the job has started. A job of one part does not need this input.
    Started,
    /// The job, or a part of it, has returned. Before reporting this, poll the job's leases and
    /// time limits at the current time, and report any `Stopping` or `Lost`.
    Ended,
    /// The job continues after the part that has ended, so another `Ended` follows.
    Continued,
}

impl JobProgress {
    /// Processes one input.
    pub const fn handle(&mut self, input: JobInput) {
        match input {
            JobInput::Stop | JobInput::Lease(Event::Stopping { .. } | Event::Lost { .. }) => {
                self.signalled = true;
            }
            JobInput::Lease(_) => {}
            JobInput::Started => {
                self.running = self.running.saturating_add(1);
                self.finished = false;
            }
            JobInput::Continued => self.finished = false,
            JobInput::Ended => {
                self.running = self.running.saturating_sub(1);
                self.finished = self.running == 0;
            }
        }

        if self.signalled && !self.finished {
            self.told_to_stop = true;
        }
    }

    /// Returns whether a stop signal came before the end of the job's last part. Such a job must
    /// not be recorded as a success, whatever it returned.
    #[must_use]
    pub const fn was_told_to_stop(&self) -> bool {
        self.told_to_stop
    }
}
