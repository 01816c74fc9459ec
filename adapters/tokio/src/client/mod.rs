//! A store that lives on Tenure's thread.

mod absolute_address;
mod connection;
mod forward;
mod link;
mod tickets;

use std::{fmt, sync::Arc};

use tenure_store::{ConnectError, Store, forward_store};

use self::connection::Connection;
pub(crate) use self::link::Opener;

/// A [`Store`] whose connections and renewals live on Tenure's own thread, returned by
/// [`connect`](crate::connect).
///
/// Any executor can await its locks, fences and elections, and work that blocks the executor does
/// not delay a renewal. It is cheap to clone, and its clones share their connections.
///
/// # Fork
///
/// In a forked child, the client and its locks connect again on first use. The child never renews
/// or releases a lease of its parent: there, such a guard reports
/// [`LossReason::Forked`](crate::LossReason::Forked). The child does keep copies of the parent's
/// descriptors open, so if the parent crashes, its session locks last until the child exits. Those
/// that the parent releases or loses are free.
#[derive(Clone)]
pub struct Client {
    connection: Arc<Connection>,
}

impl Client {
    pub(crate) async fn open(opener: Opener) -> Result<Self, ConnectError> {
        Ok(Self { connection: Connection::open(opener).await? })
    }

    /// Closes this client and its clones, whatever locks and guards still refer to them.
    ///
    /// - Held leases are lost with [`LossReason::Closed`](crate::LossReason::Closed). They are not
    ///   released, because their work may still be running, and expire after their TTL. **A session
    ///   lock ends at once**, with its connection.
    /// - Waits and later requests fail with [`ErrorKind::Closed`](crate::ErrorKind::Closed).
    /// - Waiters leave their queues, and the releases and periods' records that have begun are
    ///   completed. After that, or after 5 s, the connections are closed. One that still owes a
    ///   reply may stay open a few seconds longer.
    ///
    /// Closing begins with this call, and goes on if the future is dropped. It can be repeated. In
    /// a forked child, it does not affect the parent. [`blocking::close`](crate::blocking::close)
    /// is the form for threads.
    #[doc(alias("shutdown", "disconnect"))]
    pub fn close(&self) -> impl Future<Output = ()> + Send + use<> {
        self.connection.link.close()
    }

    /// Returns the store without a new allocation, which counts when there are a million locks.
    pub(crate) fn as_store(&self) -> Arc<dyn Store> {
        Arc::clone(&self.connection) as _
    }
}

impl Store for Client {
    forward_store!(self.connection);
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.connection.fmt(f)
    }
}
