//! Runs an etcd operation over the JSON gateway.

use alloc::vec::Vec;

use tenure_dialects::etcd::{Answer, KeyValue, Operation, Step, gateway};

use crate::{
    conversation::{Exchange, Message, Stop, certain},
    js::{
        convert::{Bytes, FromJs},
        declare::js_struct,
    },
};

js_struct! {
    struct EtcdKey: FromJs { key: Bytes, value: Bytes, created: u64, modified: u64, lease: u64 }
}

js_struct! {
    /// A response, and all keys of each of its ranges. A reader needs those, and the dialect's
    /// parser, which cannot allocate, keeps only the first.
    struct EtcdQueue: FromJs { body: Bytes, ranges: Vec<Vec<EtcdKey>> }
}

/// A response of the gateway.
pub(crate) trait Response: FromJs {
    fn decode(&self, operation: &Operation<'_>, read: &mut dyn FnMut(Answer<'_>));
}

impl Response for Bytes {
    #[inline(never)]
    fn decode(&self, operation: &Operation<'_>, read: &mut dyn FnMut(Answer<'_>)) {
        gateway::read(operation, &self.0, read);
    }
}

impl Response for EtcdQueue {
    #[expect(clippy::wildcard_enum_match_arm, reason = "only answers with keys need sorting out")]
    fn decode(&self, operation: &Operation<'_>, read: &mut dyn FnMut(Answer<'_>)) {
        let ranges: Vec<Vec<_>> =
            self.ranges.iter().map(|keys| keys.iter().map(EtcdKey::borrowed).collect()).collect();
        let found: Vec<_> = ranges.iter().map(Vec::as_slice).collect();
        self.body.decode(operation, &mut |answer| match answer {
            Answer::Txn { succeeded, revision, .. } => {
                read(Answer::Txn { succeeded, revision, found: &found });
            }
            _ => read(answer),
        });
    }
}

impl EtcdKey {
    fn borrowed(&self) -> KeyValue<'_> {
        KeyValue {
            key: &self.key.0,
            value: &self.value.0,
            create_revision: self.created.cast_signed(),
            mod_revision: self.modified.cast_signed(),
            lease: self.lease.cast_signed(),
        }
    }
}

/// Runs an operation from its first `step`. `next` takes each response.
pub(crate) fn run<'a, R>(
    mut step: Step<'a, R>,
    exchange: &mut Exchange<Message, impl Response>,
    mut next: impl FnMut(Answer<'_>) -> Step<'a, R>,
) -> Result<R, Stop> {
    loop {
        match step {
            Step::Send(operation) => {
                let mut following = None;
                round_trip(&operation, exchange, &mut |answer| following = Some(next(answer)))?;
                step = certain(following);
            }
            Step::Done(outcome) => {
                return outcome.map_err(|error| Stop::failed(error.failure(), &error));
            }
        }
    }
}

/// Sends one message and decodes its response. This is not generic over the operation's result, so
/// that the module has only one copy of the response parser.
#[inline(never)]
fn round_trip(
    operation: &Operation<'_>,
    exchange: &mut Exchange<Message, impl Response>,
    read: &mut dyn FnMut(Answer<'_>),
) -> Result<(), Stop> {
    let body =
        exchange.send(|| Message::new(&gateway::path(operation), &gateway::body(operation)))?;
    body.decode(operation, read);
    Ok(())
}
