//! The admin requests: the status of a lock, listings, holder records and breaking a lock.

use tenure_core::{Nonce, Token};
use tenure_dialects::zookeeper::{Layout, LockPath};
use tenure_store::{
    Admin, AdminFuture, BreakOutcome, HolderInfo, LockName, LockStatus, Page, StoreError,
};
use tenure_support::timeouts;
use zookeeper_client::Error;

use crate::{holder::Holder, listing::Walk, store::Shared};

/// About how many nodes one page of a listing covers.
const PAGE: usize = 1000;

impl Admin for Shared {
    /// The record goes into the holder's queue entry, and so ends with it.
    fn record_holder<'a>(
        &'a self,
        _: &'a LockName,
        nonce: Nonce,
        token: Token,
        info: &'a HolderInfo,
    ) -> AdminFuture<'a, ()> {
        Box::pin(async move {
            let layout = self.sessions.address().layout;
            if layout == Layout::Latch {
                return Err(StoreError::unsupported(
                    "with layout=latch a holder is not recorded, because a LeaderLatch would take the \
                     record for a leader's ID: use another layout for locks",
                ));
            }

            let Some((session, place)) = self.attempts.holder_node(layout, nonce, token) else {
                return Ok(());
            };

            let connection = session.connection();
            connection.ready(timeouts::DEFAULT).await?;
            let data = [connection.label(), b" ", info.encode().as_bytes()].concat();
            let recorded = async { connection.client().set_data(&place, &data, None).await };
            self.with_timeout(&place, if_node_exists(recorded)).await.map(drop)
        })
    }

    fn status<'a>(&'a self, lock: &'a LockName) -> AdminFuture<'a, LockStatus> {
        Box::pin(async move {
            let mut status = self.holders(lock).await?;
            if status.shared {
                let session = self.any_session().await?;
                let path = LockPath::of(lock.as_bytes());
                let writer = Holder::waiting_writer(session.connection().client(), &path);
                status.waiting_writer = self.with_timeout(path.as_str(), writer).await?;
            }
            Ok(status)
        })
    }

    fn list<'a>(&'a self, prefix: &'a [u8], cursor: Option<&'a [u8]>) -> AdminFuture<'a, Page> {
        Box::pin(async move {
            let session = self.any_session().await?;
            let cursor = String::from_utf8_lossy(cursor.unwrap_or_default());
            let start = Walk::after(session.connection().client(), prefix, &cursor);
            let mut walk = self.with_timeout("/", start).await?;
            while walk.visited() < PAGE && !walk.is_done() {
                self.with_timeout("/", walk.advance()).await?;
            }
            Ok(walk.into_page())
        })
    }

    fn break_lock<'a>(&'a self, lock: &'a LockName, token: Token) -> AdminFuture<'a, BreakOutcome> {
        Box::pin(async move {
            let session = self.any_session().await?;
            let path = LockPath::of(lock.as_bytes());
            let client = session.connection().client();
            let holders = self.with_timeout(path.as_str(), Holder::find(client, &path)).await?;
            let Some(holder) = holders.iter().find(|holder| holder.token() == Some(token)) else {
                return Ok(BreakOutcome::NotHeld);
            };

            if let Some(warning) = holder.warning(&path) {
                return Err(StoreError::unsupported(format!("nothing was freed: {warning}")));
            }
            // The name has the holder's nonce and a sequence number, so it identifies this grant.
            let node = format!("{}/{}", path.as_str(), holder.place);
            let deleted = async { client.delete(&node, None).await };
            Ok(match self.with_timeout(path.as_str(), if_node_exists(deleted)).await? {
                Some(()) => BreakOutcome::Freed { remaining: None },
                None => BreakOutcome::NotHeld,
            })
        })
    }
}

/// Awaits `request`, and returns `None` if its node does not exist.
async fn if_node_exists<T>(
    request: impl Future<Output = Result<T, Error>>,
) -> Result<Option<T>, Error> {
    match request.await {
        Err(Error::NoNode) => Ok(None),
        outcome => outcome.map(Some),
    }
}
