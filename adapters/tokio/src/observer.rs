use std::{
    fmt,
    future::poll_fn,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use futures_core::Stream;
use tenure_core::{Election, ElectionInput, ElectionOutput, Input, Instant, OpId, Output};
use tenure_store::{Shown, StoreError};
use tokio::time::{Sleep, sleep, timeout};

use crate::{Leader, engine::next_instance, lock::Setup, nap::nap};

/// A [`Stream`] of an election's leaders, created by
/// [`Election::observe`](crate::Election::observe).
///
/// It yields each new leader and each new value, and `None` when no leader is known. The stream
/// never ends.
///
/// It reads the store about once a second, and only while it is polled. An item may be out of date
/// by the time the caller acts on it; see [`Leader::token`].
pub struct Observer {
    machine: Election,
    setup: Arc<Setup>,
    looking: Option<(OpId, Look)>,
    sleep: Option<Pin<Box<Sleep>>>,
    /// The value of the last leader that was seen.
    value: Vec<u8>,
}

type Look = Pin<Box<dyn Future<Output = Result<Option<Shown>, StoreError>> + Send>>;

impl Observer {
    pub(crate) fn new(setup: &Arc<Setup>) -> Self {
        let mut machine = Election::new(setup.config, next_instance());
        machine.handle(setup.now(), ElectionInput::Observe);
        let setup = Arc::clone(setup);
        Self { machine, setup, looking: None, sleep: None, value: Vec::new() }
    }

    /// Waits for a new leader or a new value. Returns `None` when no leader is known.
    ///
    /// This method is cancel-safe.
    pub async fn changed(&mut self) -> Option<Leader> {
        poll_fn(|cx| self.poll_changed(cx)).await
    }

    fn poll_changed(&mut self, cx: &mut Context<'_>) -> Poll<Option<Leader>> {
        loop {
            let now = self.setup.now();
            self.machine.handle(now, Input::Tick.into());
            let due = loop {
                match self.machine.poll() {
                    ElectionOutput::LeaderChanged(leader) => {
                        let named = |leader: tenure_core::Leader| {
                            Leader::new(leader.token, self.value.clone())
                        };
                        return Poll::Ready(leader.map(named));
                    }
                    ElectionOutput::Look { op, respond_by } => {
                        self.looking = Some((op, self.look(respond_by.saturating_since(now))));
                    }
                    ElectionOutput::Lease(Output::Wait(due)) => break due,
                    // It neither campaigns nor leads.
                    ElectionOutput::Lease(_) | ElectionOutput::Proclaim { .. } => {}
                }
            };
            if !self.receive(cx) {
                ready!(self.sleep(now, due, cx));
            }
        }
    }

    fn look(&self, time_left: Duration) -> Look {
        let setup = Arc::clone(&self.setup);
        Box::pin(async move {
            let Some(leaders) = setup.store.leaders() else { return Ok(None) };
            let looked = timeout(time_left, leaders.look(&setup.name)).await;
            looked.unwrap_or_else(|_| Err(StoreError::unknown("it did not answer in time")))
        })
    }

    /// Hands the machine what the store says. Whether it has said anything.
    fn receive(&mut self, cx: &mut Context<'_>) -> bool {
        let Some((op, look)) = &mut self.looking else { return false };
        let (op, Poll::Ready(seen)) = (*op, look.as_mut().poll(cx)) else { return false };
        self.looking = None;
        let input = match seen {
            Ok(Some(Shown { leader, remaining, value })) => {
                self.value = value;
                ElectionInput::Seen { op, leader: Some(leader), remaining }
            }
            Ok(None) => ElectionInput::Seen { op, leader: None, remaining: None },
            Err(error) => {
                tracing::debug!(lock = %self.setup.name, %error, "cannot see who leads");
                Input::Failed { op, failure: error.failure() }.into()
            }
        };
        self.machine.handle(self.setup.now(), input);
        true
    }

    fn sleep(&mut self, now: Instant, due: Option<Instant>, cx: &mut Context<'_>) -> Poll<()> {
        let wait = due.map_or(Duration::MAX, |due| due.saturating_since(now));
        let sleep = self.sleep.insert(Box::pin(sleep(nap(wait, None))));
        sleep.as_mut().poll(cx)
    }
}

impl Stream for Observer {
    type Item = Option<Leader>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.poll_changed(cx).map(Some)
    }
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observer").field("lock", &self.setup.name).finish_non_exhaustive()
    }
}
