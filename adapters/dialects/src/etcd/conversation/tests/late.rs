//! Checks on a model of etcd that an acquire never frees a later grant (S47), even if its requests
//! arrive late. The driver reports failures as the C library does.
#![allow(clippy::wildcard_enum_match_arm, reason = "helpers of tests are tests")]

use core::mem::discriminant;

use tenure_core::Waiting;

use super::*;
use crate::late_requests::{Fate, Server, simulate};

const OVERLOADED: Answer<'_> = Answer::Error { code: 8, message: "etcdserver: too many requests" };

#[test]
fn a_polling_client_never_frees_its_later_grant() {
    simulate(&clients(), Waiting::Poll);
}

#[test]
fn a_queueing_client_never_frees_its_later_grant() {
    simulate(&clients(), Waiting::Queue);
}

/// Returns a writer and a reader, each with and without another program's key at the start of the
/// lock's key range.
fn clients() -> Vec<Client> {
    let mut with_foreign_key = Etcd::default();
    with_foreign_key.put(b"jobs/config");
    let both_modes = |etcd: Etcd| [false, true].map(|shared| Client { etcd: etcd.clone(), shared });
    [Etcd::default(), with_foreign_key].into_iter().flat_map(both_modes).collect()
}

/// The model of etcd, and whether the client under test is a reader.
#[derive(Clone, Debug)]
struct Client {
    etcd: Etcd,
    shared: bool,
}

impl Client {
    fn first_in_queue(&self) -> Option<&Entry> {
        let queue = self.etcd.keys.iter().filter(|(key, _)| Place::read(LOCK, key).is_some());
        queue.map(|(_, entry)| entry).min_by_key(|entry| entry.create_revision)
    }
}

impl Server for Client {
    type Operation = Operation<'static>;

    fn drive(
        &mut self,
        request: RequestKind,
        network: &mut dyn FnMut(&mut Self, Self::Operation) -> Fate,
    ) -> Result<Reply, Failure> {
        let reusable = ReusableLease::own(request.nonce());
        let (mut conversation, mut step) = start_as(self.shared, LOCK, request, reusable);
        loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => return outcome.map_err(DialectError::failure),
            };
            step = match network(self, operation) {
                Fate::Answered => self.etcd.answer(&operation, |answer| conversation.next(answer)),
                Fate::Overloaded => conversation.next(OVERLOADED),
                Fate::Denied => conversation.next(DENIED),
                Fate::Late => return Err(Failure::Unknown),
                Fate::Unanswered => {
                    self.execute(operation);
                    return Err(Failure::Unknown);
                }
            };
        }
    }

    fn execute(&mut self, operation: Self::Operation) {
        self.etcd.answer(&operation, |_| ());
    }

    fn is_same_kind(one: &Self::Operation, other: &Self::Operation) -> bool {
        let first_act = |txn: &Txn<'static>| txn.success().next().map(discriminant);
        match (one, other) {
            (Operation::Txn(one), Operation::Txn(other)) => first_act(one) == first_act(other),
            _ => discriminant(one) == discriminant(other),
        }
    }

    fn rival_joins(&mut self, nonce: Nonce) {
        self.etcd.execute(RequestKind::Enqueue { nonce, term: TTL }).unwrap();
    }

    fn rival_leaves(&mut self, nonce: Nonce) {
        assert_eq!(self.etcd.execute(RequestKind::Release { nonce }), Ok(Reply::Released));
    }

    fn is_held_by(&self, nonce: Nonce) -> bool {
        self.first_in_queue().is_some_and(|entry| entry.lease == LeaseId::of(nonce).get())
    }

    fn is_free(&self) -> bool {
        self.first_in_queue().is_none()
    }
}
