use futures_util::future::join_all;
use tenure_core::{Reply, RequestKind};
use tenure_dialects::etcd::{self as dialect, Conversation, Operation, Step, Trouble};
use tenure_store::{Call, Notices, Renewal, StoreError};
use tokio::time::Instant;

use super::{
    Attempts, Mode,
    leases::Visit,
    transport::{BatchError, Transport},
};

/// How many leases go together. etcd keeps those of one stream alive one after another, and a member that does not
/// lead asks the leader for each, which may be far away.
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
            renewals.chunks(MAX_BATCH).map(|batch| self.renew_some(transport, batch, deadline));
        join_all(batches).await.into_iter().flatten().collect()
    }

    async fn renew_some<T: Transport>(
        &self,
        transport: &T,
        renewals: &[Renewal<'_>],
        deadline: Instant,
    ) -> Vec<Result<Reply, StoreError>> {
        if renewals.len() > 1 {
            match self.renew_together(transport, renewals, deadline).await {
                Ok(replies) => return replies,
                Err(BatchError::Transport(error)) => {
                    let copy = |_| {
                        let copy = StoreError::new(error.failure(), error.to_string())
                            .with_kind(error.kind());
                        Err(match error.code() {
                            Some(code) => copy.with_code(code),
                            None => copy,
                        })
                    };
                    return renewals.iter().map(copy).collect();
                }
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

    /// As each would be renewed alone, but with all keep-alives in one stream, and then all looks at the keys in one
    /// transaction.
    async fn renew_together<T: Transport>(
        &self,
        transport: &T,
        renewals: &[Renewal<'_>],
        deadline: Instant,
    ) -> Result<Vec<Result<Reply, StoreError>>, BatchError> {
        let connection = transport.connection(deadline).await.map_err(BatchError::Transport)?;
        let now = self.clock.now();
        let begun = renewals.iter().map(|&Renewal { lock, nonce, term }| {
            let request = RequestKind::Renew { nonce, term };
            let visit = self.seats.visit(request, now);
            let (conversation, step) = dialect::start(lock.as_bytes(), request, visit.seat);
            InFlight { visit, conversation, step }
        });
        let mut in_flight: Vec<_> = begun.collect();

        let leases = in_flight.iter().filter_map(|one| {
            let Step::Send(Operation::KeepAlive { lease }) = one.step else { return None };
            Some(lease)
        });
        let leases: Vec<_> = leases.collect();
        distribute::<T>(
            &mut in_flight,
            &transport.keep_alive(&connection, &leases, deadline).await?,
        );

        let looks = in_flight.iter().filter_map(|one| {
            let Step::Send(Operation::Range(range)) = one.step else { return None };
            Some(range)
        });
        let looks: Vec<_> = looks.collect();
        distribute::<T>(&mut in_flight, &transport.read(&connection, &looks, deadline).await?);

        let end = |InFlight { visit, step, .. }| {
            let outcome = match step {
                Step::Done(outcome) => outcome,
                Step::Send(_) => Err(Trouble::Garbled),
            };
            self.seats.leave(visit, visit.seat, outcome.map_err(Trouble::failure));
            outcome.map_err(|trouble| transport.error(trouble, &[]))
        };
        Ok(in_flight.into_iter().map(end).collect())
    }
}

struct InFlight<'a> {
    visit: Visit,
    conversation: Conversation<'a>,
    step: Step<'a, Reply>,
}

/// Gives these answers to those that wait for one, in their order.
fn distribute<T: Transport>(in_flight: &mut [InFlight<'_>], responses: &[T::Response]) {
    let waiting = in_flight.iter_mut().filter(|one| matches!(one.step, Step::Send(_)));
    for (one, response) in waiting.zip(responses) {
        one.step = T::decode(response, |answer| one.conversation.next(answer));
    }
}
