//! The task that makes a pinned session listen while the store has waiters, and keeps their
//! [marks](tenure_dialects::postgres::marks).

use std::{mem::take, pin::pin, sync::Arc, time::Duration};

use futures_util::future::{Either, select};
use tenure_dialects::postgres::{
    CHANNEL,
    marks::{Change, Marks},
};
use tenure_store::StoreError;
use tokio::{runtime::Handle, sync::watch, task::JoinSet, time::timeout};
use tokio_postgres::{Error, SimpleQueryMessage};

use super::wakeups::Wakeups;
use crate::{
    errors::not_connected,
    session::{READ_ONLY, Session},
};

/// The handle of the task. Dropping it ends the task.
pub(super) struct Listener {
    status: watch::Receiver<Status>,
    _task: JoinSet<()>,
}

#[derive(Default)]
struct Status {
    is_listening: bool,
    /// The last revision of the waiters whose marks have been tried.
    served: u64,
    /// Why the task has ended, if the session has failed.
    failure: Option<Error>,
}

struct Task {
    session: Arc<Session>,
    wakeups: Arc<Wakeups>,
    revision: watch::Receiver<u64>,
    marks: Marks,
    /// Whether releases may have been missed while no connection was listening.
    has_gap: bool,
    status: watch::Sender<Status>,
}

impl Listener {
    /// Starts the task. `has_gap` says that the store's waiters have lost their connection.
    pub(super) fn start(
        session: Arc<Session>,
        wakeups: Arc<Wakeups>,
        has_gap: bool,
        runtime: &Handle,
    ) -> Self {
        let (sender, status) = watch::channel(Status::default());
        let revision = wakeups.revision();
        let marks = Marks::default();
        let task = Task { session, wakeups, revision, marks, has_gap, status: sender };

        let mut running = JoinSet::new();
        running.spawn_on(task.run(), runtime);
        Self { status, _task: running }
    }

    pub(super) fn is_listening(&self) -> bool {
        self.status.borrow().is_listening
    }

    /// Waits until the waiters of `revision` have their marks, or have been refused them. It returns
    /// at once if the session cannot listen.
    pub(super) async fn serve(&self, revision: u64, session: &Session) -> Result<(), StoreError> {
        let mut status = self.status.clone();
        let is_served = status.wait_for(|status| status.served >= revision).await.is_ok();
        match &status.borrow().failure {
            Some(error) if !is_served => Err(not_connected(session.address(), error)),
            Some(_) | None => Ok(()),
        }
    }
}

impl Task {
    async fn run(mut self) {
        let outcome = self.listen_while_needed().await;
        if outcome.is_err() {
            self.session.discard();
        }
        self.status.send_modify(|status| {
            status.is_listening = false;
            status.failure = outcome.err();
        });
    }

    /// Returns only if the session cannot listen, or has failed.
    async fn listen_while_needed(&mut self) -> Result<(), Error> {
        const { assert!(matches!(CHANNEL.as_bytes(), b"tenure_v1"), "as in the statements") };
        while self.listen().await? {
            self.status.send_modify(|status| status.is_listening = true);
            self.keep_marks().await?;

            self.status.send_modify(|status| status.is_listening = false);
            self.session.run_simple("UNLISTEN tenure_v1").await?;
            self.next_waiter().await;
        }
        Ok(())
    }

    /// Returns once somebody waits.
    async fn next_waiter(&mut self) {
        loop {
            let revision = *self.revision.borrow_and_update();
            if !self.wakeups.is_empty() {
                return;
            }
            // A wait may have ended before it was served.
            self.status.send_modify(|status| status.served = revision);
            drop(self.revision.changed().await);
        }
    }

    /// Starts listening, and returns whether the session can.
    async fn listen(&self) -> Result<bool, Error> {
        // The proof that the session is pinned has asked any proxy.
        if self.session.address().is_pgpool.get() == Some(&true) {
            return Ok(false);
        }
        match self.session.run_simple("LISTEN tenure_v1").await {
            // A standby cannot listen. The next connection tries again.
            Err(error) if error.code() == Some(&READ_ONLY) => {
                self.session.discard_soon();
                Ok(false)
            }
            listening => listening.map(|()| true),
        }
    }

    /// Keeps a mark for each waiter, until nobody has waited for a while.
    async fn keep_marks(&mut self) -> Result<(), Error> {
        let wakeups = Arc::clone(&self.wakeups);
        let mut idle = pin!(wakeups.idle());
        loop {
            let retry_after = self.change_marks().await?;
            let due = pin!(timeout(retry_after.unwrap_or(Duration::MAX), self.revision.changed()));
            if let Either::Right(_) = select(due, &mut idle).await {
                return Ok(());
            }
        }
    }

    /// Sends one change of the marks, and returns when to try again.
    async fn change_marks(&mut self) -> Result<Option<Duration>, Error> {
        let revision = *self.revision.borrow_and_update();
        let change = self.marks.plan(self.wakeups.buckets());
        let reply = if change.is_empty() { None } else { self.send(&change).await? };
        let settled = self.marks.settle(&change, reply.as_ref().map(String::as_bytes));

        if take(&mut self.has_gap) {
            self.wakeups.by_key.wake_all();
        } else {
            self.wakeups.wake_buckets(&settled.late);
        }
        self.status.send_modify(|status| status.served = revision);
        Ok(settled.retry_after)
    }

    /// Returns the reply to `change`, or `None` if the server has refused it.
    async fn send(&self, change: &Change) -> Result<Option<String>, Error> {
        let messages = match self.session.client().simple_query(&change.to_string()).await {
            Ok(messages) => messages,
            Err(error) if error.code().is_some() => return Ok(None),
            Err(error) => return Err(error),
        };
        Ok(messages.iter().find_map(|message| {
            let SimpleQueryMessage::Row(row) = message else { return None };
            row.try_get(0).ok()?.map(str::to_owned)
        }))
    }
}
