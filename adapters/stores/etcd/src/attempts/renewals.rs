//! Renews many attempts together: a batch takes one stream of keep-alives and one read.

use futures_util::future::join_all;
use tenure_core::{Reply, RequestKind};
use tenure_dialects::etcd::{self as dialect, Conversation, DialectError, Operation, Step};
use tenure_store::{Call, Notices, Renewal, StoreError};
use tokio::time::Instant;

use super::{
    Attempts, Mode,
    leases::Pending,
    transport::{BatchError, Transport},
};

/// The most leases in a batch. etcd renews those of one stream sequentially, and a follower
/// forwards each to the leader, which may be far away.
const MAX_BATCH: usize = 16;

impl Attempts {
    /// Renews exclusive attempts in batches, and returns the results in the same order.
    pub(crate) async fn renew<T: Transport>(
        &self,
        transport: &T,
        renewals: &[Renewal<'_>],
        deadline: Instant,
    ) -> Vec<Result<Reply, StoreError>> {
        let batches =
            renewals.chunks(MAX_BATCH).map(|batch| self.renew_batch(transport, batch, deadline));
        join_all(batches).await.into_iter().flatten().collect()
    }

    async fn renew_batch<T: Transport>(
        &self,
        transport: &T,
        renewals: &[Renewal<'_>],
        deadline: Instant,
    ) -> Vec<Result<Reply, StoreError>> {
        if renewals.len() > 1 {
            match self.send_batch(transport, renewals, deadline).await {
                Ok(replies) => return replies,
                Err(BatchError::Transport(error)) => return vec![Err(error); renewals.len()],
                // One renewal or the batch's size may be the cause, so each is sent alone.
                Err(BatchError::Rejected) => {}
            }
        }

        let alone = renewals.iter().map(async |&Renewal { lock, nonce, term }| {
            let request = RequestKind::Renew { nonce, term };
            let notices = &Notices::new(|_| {});
            let call = Call { lock, request, time_left: None, notices };
            self.execute(transport, Mode::Exclusive, call, deadline)
                .await
                .map(|answer| answer.reply)
        });
        join_all(alone).await
    }

    /// Sends all keep-alives in one stream, then reads all keys in one transaction.
    async fn send_batch<T: Transport>(
        &self,
        transport: &T,
        renewals: &[Renewal<'_>],
        deadline: Instant,
    ) -> Result<Vec<Result<Reply, StoreError>>, BatchError> {
        let connection = transport.connection(deadline).await.map_err(BatchError::Transport)?;
        let now = self.clock.now();
        let begun = renewals.iter().map(|&Renewal { lock, nonce, term }| {
            let request = RequestKind::Renew { nonce, term };
            let pending = self.leases.begin(request, now);
            let (conversation, step) =
                dialect::start(lock.as_bytes(), request, pending.reusable_lease);
            InFlight { pending, conversation, step }
        });
        let mut in_flight: Vec<_> = begun.collect();

        // Renew the etcd leases.
        let leases = in_flight.iter().filter_map(|renewal| {
            let Step::Send(Operation::KeepAlive { lease }) = renewal.step else { return None };
            Some(lease)
        });
        let leases: Vec<_> = leases.collect();
        distribute::<T>(
            &mut in_flight,
            &transport.keep_alive(&connection, &leases, deadline).await?,
        );

        // Check that the attempts' keys still exist.
        let ranges = in_flight.iter().filter_map(|renewal| {
            let Step::Send(Operation::Range(range)) = renewal.step else { return None };
            Some(range)
        });
        let ranges: Vec<_> = ranges.collect();
        distribute::<T>(&mut in_flight, &transport.read(&connection, &ranges, deadline).await?);

        // Every renewal should have its outcome now.
        let end = |InFlight { pending, step, .. }| {
            let outcome = match step {
                Step::Done(outcome) => outcome,
                Step::Send(_) => Err(DialectError::Garbled),
            };
            self.leases.finish(
                pending,
                pending.reusable_lease,
                outcome.map_err(DialectError::failure),
            );
            outcome.map_err(|error| transport.error(error, &[]))
        };
        Ok(in_flight.into_iter().map(end).collect())
    }
}

/// One renewal of a batch.
struct InFlight<'a> {
    pending: Pending,
    conversation: Conversation<'a>,
    step: Step<'a, Reply>,
}

/// Passes the responses, in order, to the renewals that have not finished.
fn distribute<T: Transport>(in_flight: &mut [InFlight<'_>], responses: &[T::Response]) {
    let waiting = in_flight.iter_mut().filter(|renewal| matches!(renewal.step, Step::Send(_)));
    for (renewal, response) in waiting.zip(responses) {
        renewal.step = T::decode(response, |answer| renewal.conversation.next(answer));
    }
}
