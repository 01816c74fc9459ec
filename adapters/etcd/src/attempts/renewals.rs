use std::time::Duration;

use futures_util::future::join_all;
use tenure_core::{Reply, RequestKind};
use tenure_dialects::etcd::{self as dialect, Conversation, Operation, Step, Trouble};
use tenure_store::{Call, Notices, Renewal, Renewing, StoreError};
use tokio::time::Instant;

use crate::{
    attempts::leases::Visit,
    client::deadline,
    error::CallError,
    proto::{self, LeaseRequest, Response},
    store::Shared,
    wire::{self, Received},
};

/// How many leases go together. etcd keeps those of one stream alive one after another, and a member that does not
/// lead asks the leader for each, which may be far away.
const MAX_BATCH: usize = 16;

impl tenure_store::Renewals for Shared {
    fn renew<'a>(&'a self, renewals: &'a [Renewal<'a>], time_left: Duration) -> Renewing<'a> {
        let deadline = deadline(Some(time_left));
        Box::pin(async move {
            let some = renewals.chunks(MAX_BATCH).map(|some| self.renew_some(some, deadline));
            join_all(some).await.into_iter().flatten().collect()
        })
    }
}

impl Shared {
    async fn renew_some(
        &self,
        renewals: &[Renewal<'_>],
        deadline: Instant,
    ) -> Vec<Result<Reply, StoreError>> {
        if renewals.len() > 1 {
            match self.renew_together(renewals, deadline).await {
                Ok(replies) => return replies,
                Err(CallError::Transport(error)) => {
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
                Err(CallError::Server(_)) => {}
            }
        }
        let alone = renewals.iter().map(async |&Renewal { lock, nonce, term }| {
            let request = RequestKind::Renew { nonce, term };
            let notices = &Notices::new(|_| {});
            let call = Call { lock, request, time_left: None, notices };
            self.execute(call, deadline).await.map(|answer| answer.reply)
        });
        join_all(alone).await
    }

    /// As each would be renewed alone, but with all keep-alives in one stream, and then all looks at the keys in one
    /// transaction.
    async fn renew_together(
        &self,
        renewals: &[Renewal<'_>],
        deadline: Instant,
    ) -> Result<Vec<Result<Reply, StoreError>>, CallError> {
        let connection = self.client.connection(deadline).await.map_err(CallError::Transport)?;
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
            Some(LeaseRequest { id: lease.get() })
        });
        let kept = connection.keep_alive(leases.collect(), deadline).await?;
        distribute(&mut in_flight, kept.into_iter().map(Received::KeptAlive));

        let looks = in_flight.iter().filter_map(|one| {
            let Step::Send(Operation::Range(range)) = &one.step else { return None };
            Some(range)
        });
        let looks = wire::reads(looks);
        let done: proto::TxnResponse = connection.unary(proto::TXN, looks, deadline).await?;
        let found = done.responses.into_iter().filter_map(|response| {
            let Some(Response::Range(range)) = response.response else { return None };
            Some(Received::Found(range))
        });
        distribute(&mut in_flight, found);

        let end = |InFlight { visit, step, .. }| {
            let outcome = match step {
                Step::Done(outcome) => outcome,
                Step::Send(_) => Err(Trouble::Garbled),
            };
            self.seats.leave(visit, visit.seat, outcome.map_err(Trouble::failure));
            outcome.map_err(|trouble| self.error(trouble, []))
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
fn distribute(in_flight: &mut [InFlight<'_>], received: impl Iterator<Item = Received>) {
    let waiting = in_flight.iter_mut().filter(|one| matches!(one.step, Step::Send(_)));
    for (one, received) in waiting.zip(received) {
        one.step = received.pass_to(|answer| one.conversation.next(answer));
    }
}
