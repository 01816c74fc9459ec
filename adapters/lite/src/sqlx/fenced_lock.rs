//! A lock and one fenced transaction, as one call.
//!
//! The *block* is the application's code, which runs in the transaction. It must outlive a loss,
//! whereas `with` drops its work. So that work only passes its guard on and waits, and the
//! transaction runs beside it.

use core::{
    future::{pending, poll_fn},
    pin::pin,
    sync::atomic::{AtomicBool, Ordering},
    task::Poll,
    time::Duration,
};

use sqlx::{PgConnection, PgPool};
use tokio::sync::oneshot;

use super::fenced_error::FencedError;
use crate::{
    backend::Backend, client::Client, error::Error, guard::Guard, host::Host, locks::Locks,
    store::Store,
};

impl<H: Host, B: Backend + Clone> Client<H, B> {
    /// Waits for the lock `name`, runs `block` in a [fenced transaction](Guard::fenced), commits, and
    /// releases the lock. It returns `Ok` if and only if it knows that it has committed: a loss or a
    /// failed release after that is only logged.
    ///
    /// A loss during the block does not drop it, because the transaction keeps the successor out.
    /// Watch the guard for work outside the database.
    ///
    /// # Errors
    ///
    /// The block's own error, after a rollback, or a [`FencedError`]. Only with
    /// [`CommitUnknown`](FencedError::CommitUnknown) may the transaction have committed.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future rolls the transaction back, unless it has sent the commit, and releases
    /// the lock in the background. A future that is dropped during the release has committed.
    pub async fn fenced<T, E: From<FencedError>>(
        &self,
        name: &str,
        pool: &PgPool,
        block: impl AsyncFnOnce(&mut PgConnection, &Guard<H>) -> Result<T, E>,
    ) -> Result<T, E> {
        self.fenced_timeout(name, Duration::MAX, pool, block).await
    }

    /// Like [`fenced`](Self::fenced), but waits for the lock as [`with_timeout`](Self::with_timeout)
    /// does. With zero, it tries once.
    ///
    /// # Errors
    ///
    /// Those of `fenced`. If the lock stays held, [`FencedError::Acquire`] has [`Error::Busy`].
    pub async fn fenced_timeout<T, E: From<FencedError>>(
        &self,
        name: &str,
        timeout: Duration,
        pool: &PgPool,
        block: impl AsyncFnOnce(&mut PgConnection, &Guard<H>) -> Result<T, E>,
    ) -> Result<T, E> {
        let (work, transaction) = pair();
        let holding = self.with_timeout(name, timeout, |guard| work.hold(guard));
        transaction.run_beside(holding, pool, block).await
    }
}

impl<H: Host, S: Store> Locks<H, S> {
    /// Like [`Client::fenced`], except that a dropped call keeps its lock, as with
    /// [`with`](Self::with).
    ///
    /// # Errors
    ///
    /// Those of [`Client::fenced`].
    pub async fn fenced<T, E: From<FencedError>>(
        &mut self,
        name: &str,
        pool: &PgPool,
        block: impl AsyncFnOnce(&mut PgConnection, &Guard<H>) -> Result<T, E>,
    ) -> Result<T, E> {
        let (work, transaction) = pair();
        let holding = self.with(name, |guard| work.hold(guard));
        transaction.run_beside(holding, pool, block).await
    }

    /// Like [`fenced`](Self::fenced), but waits for the lock as [`with_timeout`](Self::with_timeout)
    /// does. With zero, it tries once.
    ///
    /// # Errors
    ///
    /// Those of [`Client::fenced_timeout`].
    pub async fn fenced_timeout<T, E: From<FencedError>>(
        &mut self,
        name: &str,
        timeout: Duration,
        pool: &PgPool,
        block: impl AsyncFnOnce(&mut PgConnection, &Guard<H>) -> Result<T, E>,
    ) -> Result<T, E> {
        let (work, transaction) = pair();
        let holding = self.with_timeout(name, timeout, |guard| work.hold(guard));
        transaction.run_beside(holding, pool, block).await
    }
}

/// The work of the lock's call.
struct Work<H> {
    granted: oneshot::Sender<Guard<H>>,
    /// Completes when its sender is dropped.
    finished: oneshot::Receiver<()>,
}

/// The transaction that runs beside a [`Work`].
struct Transaction<H> {
    granted: oneshot::Receiver<Guard<H>>,
    finished: oneshot::Sender<()>,
}

fn pair<H>() -> (Work<H>, Transaction<H>) {
    let (send_guard, receive_guard) = oneshot::channel();
    let (send_end, receive_end) = oneshot::channel();

    let work = Work { granted: send_guard, finished: receive_end };
    (work, Transaction { granted: receive_guard, finished: send_end })
}

impl<H> Work<H> {
    async fn hold(self, guard: Guard<H>) {
        _ = self.granted.send(guard);
        _ = self.finished.await;
    }
}

impl<H: Host> Transaction<H> {
    /// Runs the transaction once `holding` has acquired the lock, and then lets it release that.
    async fn run_beside<T, E: From<FencedError>>(
        self,
        holding: impl Future<Output = Result<(), Error>>,
        pool: &PgPool,
        block: impl AsyncFnOnce(&mut PgConnection, &Guard<H>) -> Result<T, E>,
    ) -> Result<T, E> {
        let mut holding = pin!(holding);
        let mut held = None;
        let has_begun = AtomicBool::new(false);

        let committed = {
            let mut transaction = pin!(async {
                // Without a grant, `holding` gives the cause once it has withdrawn its requests.
                let Ok(guard) = self.granted.await else { return pending().await };
                let begin = async |connection: &mut PgConnection| {
                    has_begun.store(true, Ordering::Relaxed);
                    block(connection, &guard).await
                };
                let output = guard.fenced(pool, begin).await?;
                Ok((output, guard))
            });

            poll_fn(|cx| {
                if held.is_none()
                    && let Poll::Ready(result) = holding.as_mut().poll(cx)
                {
                    held = Some(result);
                }

                match &held {
                    Some(Err(error)) if !has_begun.load(Ordering::Relaxed) => {
                        Poll::Ready(Err(before_block(error).into()))
                    }
                    _ => transaction.as_mut().poll(cx),
                }
            })
            .await
        };

        drop(self.finished);
        let held = match held {
            Some(result) => result,
            None => holding.await,
        };

        committed.map(|(output, guard)| {
            if let Err(error) = held {
                guard.host.warn(&error);
            }
            output
        })
    }
}

fn before_block(error: &Error) -> FencedError {
    if matches!(error, Error::Lost { .. }) {
        FencedError::Lost
    } else {
        FencedError::Acquire(error.clone())
    }
}
