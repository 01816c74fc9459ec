//! Fenced transactions in PostgreSQL, for each kind of guard.

use std::{slice, time::Duration};

use tenure_core::LossReason;
use tenure_postgres::{
    Fenced, FencedError, FencedLease,
    tokio_postgres::{Client, Transaction},
};
use tenure_support::fenced::{Claim, FencedQueue};

use crate::{
    driver::LeaseView,
    guard::Guard,
    sharing::{Holding, MultiGuard},
};

impl Guard {
    /// Runs `block` in a transaction that commits only if no later holder has written. The lock can
    /// be in any store; `client`'s database needs the tables of [`init`](crate::init).
    ///
    /// For one transaction under a lock, prefer [`Lock::fenced`](crate::Lock::fenced), which never
    /// reports a loss after a commit.
    ///
    /// ```
    /// # use tenure::{Guard, postgres::{FencedError, tokio_postgres::Client}};
    /// # async fn pay(guard: &Guard, client: &mut Client) -> Result<(), FencedError> {
    /// guard
    ///     .fenced(client, async |transaction| {
    ///         transaction.execute("UPDATE orders SET paid = due WHERE id = 7", &[]).await?;
    ///         Ok(())
    ///     })
    ///     .await
    /// # }
    /// ```
    ///
    /// [`Fenced::run`] has the details, and [`build_fenced`](Self::build_fenced) the options.
    ///
    /// # Errors
    ///
    /// The block's own error, after a rollback, or a [`FencedError`].
    pub async fn fenced<T, E: From<FencedError>>(
        &self,
        client: &mut Client,
        block: impl AsyncFnOnce(&mut Transaction<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        self.build_fenced().run(client, block).await
    }

    /// Prepares a [fenced transaction](Self::fenced) that has options, or uses a pool.
    pub fn build_fenced(&self) -> Fenced<'_> {
        Fenced::new(self)
    }
}

impl MultiGuard {
    /// Like [`Guard::fenced`], with the fence of every member. A permit uses the fence of its slot.
    ///
    /// # Errors
    ///
    /// The same as [`Guard::fenced`], and [`FencedError::Refused`] if a member is a reader.
    pub async fn fenced<T, E: From<FencedError>>(
        &self,
        client: &mut Client,
        block: impl AsyncFnOnce(&mut Transaction<'_>) -> Result<T, E>,
    ) -> Result<T, E> {
        self.build_fenced().run(client, block).await
    }

    /// Like [`Guard::build_fenced`], with the fence of every member.
    pub fn build_fenced(&self) -> Fenced<'_> {
        Fenced::new(self)
    }

    fn writers(&self) -> impl Iterator<Item = &Guard> {
        self.holdings().iter().filter_map(Holding::exclusive)
    }
}

#[doc(hidden)]
impl FencedLease for Guard {
    fn claims(&self) -> Option<Vec<Claim<'_>>> {
        Some(vec![claim(self)])
    }

    fn ttl(&self) -> Duration {
        self.view().context().config.ttl()
    }

    fn queue(&self) -> FencedQueue {
        self.view().fenced_queue()
    }

    fn loss(&self) -> Option<LossReason> {
        self.view().loss()
    }

    fn is_past_time_limit(&self) -> bool {
        time_to_limit(slice::from_ref(self.view())) == Some(Duration::ZERO)
    }
}

#[doc(hidden)]
impl FencedLease for MultiGuard {
    fn claims(&self) -> Option<Vec<Claim<'_>>> {
        self.holdings().iter().map(|holding| holding.exclusive().map(claim)).collect()
    }

    fn ttl(&self) -> Duration {
        self.writers().map(FencedLease::ttl).max().unwrap_or_default()
    }

    fn queue(&self) -> FencedQueue {
        self.writers().next().map(FencedLease::queue).unwrap_or_default()
    }

    fn loss(&self) -> Option<LossReason> {
        self.view().loss()
    }

    fn is_past_time_limit(&self) -> bool {
        time_to_limit(&self.view().0) == Some(Duration::ZERO)
    }
}

fn claim(guard: &Guard) -> Claim<'_> {
    Claim { name: guard.name().as_bytes(), token: guard.token() }
}

/// Returns the time until the first time limit of `leases`, even if they are lost.
pub(crate) fn time_to_limit(leases: &[LeaseView]) -> Option<Duration> {
    let left =
        |lease: &LeaseView| Some(lease.time_limit_end()?.saturating_since(lease.context().now()));
    leases.iter().filter_map(left).min()
}
