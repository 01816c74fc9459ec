//! Publishes a lease's status, and signals its work to stop.

use std::sync::Arc;

use tenure_core::{Basis, JobInput, JobProgress};
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use crate::{
    default_record::DefaultRecord,
    job_run::JobRun,
    request_log::{Ending, RequestLog},
    status::Status,
};

/// A lease's status, and the channels through which the application follows it.
pub(crate) struct StatusPublisher {
    status: Status,
    work_ended: bool,
    pub(crate) job: JobProgress,
    /// Created on demand, because most leases have no subscriber.
    subscribers: Option<Box<Subscribers>>,
}

#[derive(Default)]
struct Subscribers {
    status: Option<watch::Sender<Status>>,
    stop: Option<CancellationToken>,
    /// The token of the group that this lease belongs to.
    group_stop: Option<CancellationToken>,
    /// Notified at the warning, the loss and the start of the release.
    changed: Option<Arc<Notify>>,
    /// A value that is dropped when the lease ends, such as a permit's place in its local queue.
    kept: Option<Box<dyn Send>>,
    /// The request that the lease belongs to, until the lease is lost or its release has ended.
    request: Option<Arc<RequestLog>>,
    record: Option<Box<DefaultRecord>>,
    /// Set if the lease is held for a job with a period.
    job_run: Option<Arc<JobRun>>,
}

impl StatusPublisher {
    pub(super) fn new() -> Self {
        // The application cannot see the status before the grant replaces it.
        Self {
            status: Status::Released,
            work_ended: false,
            job: JobProgress::default(),
            subscribers: None,
        }
    }

    pub(crate) const fn status(&self) -> Status {
        self.status
    }

    pub(crate) fn subscribe(&mut self) -> watch::Receiver<Status> {
        let sender = &mut self.subscribers.get_or_insert_default().status;
        sender.get_or_insert_with(|| watch::Sender::new(self.status)).subscribe()
    }

    /// Returns a token that is cancelled once no new work should start.
    pub(crate) fn cancellation_token(&mut self) -> CancellationToken {
        let stop = self.subscribers.get_or_insert_default().stop.get_or_insert_default();
        if self.work_ended {
            stop.cancel();
        }
        stop.child_token()
    }

    pub(crate) fn has_token(&self) -> bool {
        let Some(subscribers) = &self.subscribers else { return false };
        subscribers.stop.is_some() || subscribers.group_stop.is_some()
    }

    /// Has `token` cancelled once no new work should start. It replaces an earlier one.
    pub(crate) fn also_cancel(&mut self, token: &CancellationToken) {
        self.subscribers.get_or_insert_default().group_stop = Some(token.clone());
        if self.work_ended {
            token.cancel();
        }
    }

    /// Returns what is notified at the warning, the loss and the start of the release, and when a
    /// detach can go on.
    pub(crate) fn changed(&mut self) -> Arc<Notify> {
        Arc::clone(self.subscribers.get_or_insert_default().changed.get_or_insert_default())
    }

    /// Keeps `value` until the lease, which has been granted, is lost or its release has ended.
    pub(crate) fn keep_until_end(&mut self, value: Box<dyn Send>) {
        if !matches!(self.status, Status::Lost { .. } | Status::Released) {
            self.subscribers.get_or_insert_default().kept = Some(value);
        }
    }

    /// Tells `request` how the lease, which has been granted, ends.
    pub(crate) fn report_to(&mut self, request: &Arc<RequestLog>) {
        if matches!(self.status, Status::Lost { .. } | Status::Released) {
            request.end(Ending::Lost);
        } else {
            self.subscribers.get_or_insert_default().request = Some(Arc::clone(request));
        }
    }

    pub(crate) fn note_ending(&self, ending: Ending) {
        if let Some(Subscribers { request: Some(request), .. }) = self.subscribers.as_deref() {
            request.end(ending);
        }
    }

    pub(crate) fn request(&self) -> Option<Arc<RequestLog>> {
        self.subscribers.as_ref()?.request.clone()
    }

    pub(crate) fn job_run(&self) -> Option<&Arc<JobRun>> {
        self.subscribers.as_ref()?.job_run.as_ref()
    }

    pub(crate) fn set_job_run(&mut self, run: Arc<JobRun>) {
        self.subscribers.get_or_insert_default().job_run = Some(run);
    }

    pub(super) fn record(&self) -> Option<&DefaultRecord> {
        self.subscribers.as_ref()?.record.as_deref()
    }

    pub(super) fn set_record(&mut self, record: Box<DefaultRecord>) {
        self.subscribers.get_or_insert_default().record = Some(record);
    }

    pub(super) fn drop_record(&mut self) {
        if let Some(subscribers) = &mut self.subscribers {
            subscribers.record = None;
        }
    }

    pub(super) fn publish(&mut self, status: Status) {
        if matches!(self.status, Status::Lost { .. }) {
            return;
        }

        self.status = status;
        if let Some(Subscribers { status: Some(sender), .. }) = self.subscribers.as_deref() {
            sender.send_replace(status);
        }

        let has_ended = matches!(status, Status::Lost { .. } | Status::Released);
        if has_ended || matches!(status, Status::Stopping { .. }) {
            self.end_work();
        }
        if matches!(status, Status::Lost { .. }) {
            self.note_ending(Ending::Lost);
        }
        if has_ended && let Some(subscribers) = &mut self.subscribers {
            subscribers.kept = None;
            subscribers.request = None;
        }
    }

    /// Publishes a renewal. After `AtRisk`, the event `Recovered` does that instead.
    pub(super) fn publish_basis(&mut self, new: Basis) {
        if matches!(self.status, Status::Held { basis } if basis != new) {
            self.publish(Status::Held { basis: new });
        }
    }

    /// Like [`end_work`](Self::end_work), but does nothing if the work was already told to stop.
    pub(super) fn signal_stop(&mut self) {
        if !self.work_ended {
            self.end_work();
        }
    }

    /// Tells the protected work to stop.
    pub(super) fn end_work(&mut self) {
        self.work_ended = true;
        self.job.handle(JobInput::Stop);

        let Some(subscribers) = &self.subscribers else { return };
        for token in [&subscribers.stop, &subscribers.group_stop].into_iter().flatten() {
            token.cancel();
        }
        if let Some(changed) = &subscribers.changed {
            changed.notify_waiters();
        }
        if let Some(run) = &subscribers.job_run
            && self.job.was_told_to_stop()
        {
            run.note_stop_signal();
        }
    }
}

#[cfg(test)]
mod tests {
    use tenure_core::LossReason;

    use super::*;

    #[test]
    fn the_cancellation_token_is_cancelled_whenever_it_was_created() {
        let mut publisher = StatusPublisher::new();
        publisher.publish(Status::AtRisk);
        let early = publisher.cancellation_token();
        assert!(!early.is_cancelled());
        publisher.publish(Status::Released);
        assert!(early.is_cancelled());

        let mut publisher = StatusPublisher::new();
        publisher.publish(Status::Lost { reason: LossReason::Gone });
        assert!(publisher.cancellation_token().is_cancelled());
    }

    #[test]
    fn a_late_subscriber_sees_the_current_status() {
        let mut publisher = StatusPublisher::new();
        publisher.publish(Status::AtRisk);
        let mut status = publisher.subscribe();
        assert_eq!(*status.borrow(), Status::AtRisk);
        publisher.publish(Status::Released);
        assert_eq!(*status.borrow_and_update(), Status::Released);
    }
}
