//! A lease's cancellation tokens, and whether its job was told to stop.

use tenure_core::JobInput;
use tokio_util::sync::CancellationToken;

use super::{group::GroupView, view::LeaseView};
use crate::process::thread;

impl LeaseView {
    pub(crate) fn cancellation_token(&self) -> CancellationToken {
        self.prepare_cancellation();
        self.with_engine(|engine| engine.publisher().cancellation_token()).unwrap_or_else(|| {
            let token = CancellationToken::new();
            token.cancel();
            token
        })
    }

    /// Has `token` cancelled together with this lease's own cancellation token.
    pub(crate) fn also_cancel(&self, token: &CancellationToken) {
        self.prepare_cancellation();
        self.with_engine(|engine| engine.publisher().also_cancel(token));
    }

    /// The work can block or drop the runtime that renews its lease, so Tenure's thread also waits
    /// for the warning. A custom clock may be virtual, and is left to its own runtime.
    fn prepare_cancellation(&self) {
        let context = self.context();
        if self.stopping().is_some()
            || context.background
            || context.custom_clock().is_some()
            || self.with_engine(|engine| engine.publisher().has_token()) != Some(false)
        {
            return;
        }
        let lease = self.clone();
        match thread::runtime() {
            Ok(runtime) => drop(runtime.spawn(async move { lease.wait_stopping().await })),
            Err(error) => {
                let lock = &context.name;
                tracing::warn!(%lock, %error, "a blocked runtime will delay the cancellation token");
            }
        }
    }

    /// Reports `input` after any stop signal that is due, and returns whether the job was told to
    /// stop.
    pub(crate) fn report_job(&self, input: JobInput) -> bool {
        self.with_engine(|engine| {
            engine.signal_stop_if_due();
            let job = &mut engine.publisher().job;
            job.handle(input);
            job.was_told_to_stop()
        })
        .unwrap_or(true)
    }
}

impl GroupView {
    /// Calls [`LeaseView::report_job`] for every lease.
    pub(crate) fn report_job(&self, input: JobInput) -> bool {
        self.0.iter().fold(false, |told, lease| told | lease.report_job(input))
    }
}
