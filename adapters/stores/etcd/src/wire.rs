//! Converts the dialect's operations to etcd's messages, and etcd's responses to the dialect's
//! answers.

use tenure_dialects::etcd::{
    Answer, Bytes, Compare, KeyValue, Operation, Property, Range, Relation, Status, Txn, TxnOp,
};
use tenure_store::Excerpt;

use crate::{
    error::ServerError,
    proto::{self, CompareResult, CompareTarget, Request, Response, SortOrder, TargetUnion},
};

/// etcd's response to an operation.
#[derive(Debug)]
pub(crate) enum Received {
    Granted(proto::LeaseGrantResponse),
    /// The remaining TTL of a lease.
    Left(proto::LeaseTimeToLiveResponse),
    KeptAlive(proto::LeaseKeepAliveResponse),
    Revoked,
    Found(proto::RangeResponse),
    Txn(proto::TxnResponse),
    Watching,
    Error(ServerError),
}

impl Received {
    /// Passes the response to `next` in the dialect's form.
    pub(crate) fn pass_to<R>(&self, next: impl FnOnce(Answer<'_>) -> R) -> R {
        match self {
            Self::Granted(granted) => next(Answer::Granted { id: granted.id, ttl: granted.ttl }),
            Self::Left(left) => next(Answer::Left { ttl: left.ttl, granted_ttl: left.granted_ttl }),
            Self::KeptAlive(kept) => next(Answer::KeptAlive { id: kept.id, ttl: kept.ttl }),
            Self::Revoked => next(Answer::Revoked),
            Self::Watching => next(Answer::Watching),
            Self::Error(error) => next(Answer::Error { code: error.code, message: &error.message }),
            Self::Found(range) => {
                let found: Vec<KeyValue<'_>> = range.kvs.iter().map(key_value).collect();
                // The dialect does not use a read's revision.
                next(Answer::Txn { succeeded: true, revision: 0, found: &[&found] })
            }
            Self::Txn(done) => {
                let found: Vec<Vec<KeyValue<'_>>> =
                    done.responses.iter().filter_map(found).collect();
                let found: Vec<&[KeyValue<'_>]> = found.iter().map(Vec::as_slice).collect();
                next(Answer::Txn {
                    succeeded: done.succeeded,
                    revision: done.header.map_or(0, |header| header.revision),
                    found: &found,
                })
            }
        }
    }

    pub(crate) const fn error(&self) -> Option<&ServerError> {
        if let Self::Error(error) = self { Some(error) } else { None }
    }

    pub(crate) fn status(&self) -> Option<Status> {
        self.error().map(ServerError::status)
    }
}

/// Returns the keys that a read in a transaction found, or `None` for any other operation.
fn found(response: &proto::ResponseOp) -> Option<Vec<KeyValue<'_>>> {
    let Some(Response::Range(range)) = &response.response else { return None };
    Some(range.kvs.iter().map(key_value).collect())
}

pub(crate) fn key_value(found: &proto::KeyValue) -> KeyValue<'_> {
    let &proto::KeyValue { ref key, ref value, create_revision, mod_revision, lease } = found;
    KeyValue { key, value, create_revision, mod_revision, lease }
}

pub(crate) fn txn(txn: &Txn<'_>) -> proto::TxnRequest {
    proto::TxnRequest {
        compare: txn.compare.iter().map(compare).collect(),
        success: txn.success().map(request_op).collect(),
        failure: txn.failure().map(request_op).collect(),
    }
}

/// Returns a transaction that reads all `ranges` at the same revision.
pub(crate) fn reads<'a>(ranges: impl Iterator<Item = &'a Range<'a>>) -> proto::TxnRequest {
    let success = ranges.map(|range| request_op(&TxnOp::Range(*range))).collect();
    proto::TxnRequest { success, ..proto::TxnRequest::default() }
}

fn compare(compare: &Compare<'_>) -> proto::Compare {
    let result = match compare.relation {
        Relation::Equal => CompareResult::Equal,
        Relation::Greater => CompareResult::Greater,
        Relation::Less => CompareResult::Less,
    };
    let (target, with) = match compare.with {
        Property::CreateRevision(revision) => {
            (CompareTarget::Create, TargetUnion::CreateRevision(revision))
        }
        Property::ModRevision(revision) => (CompareTarget::Mod, TargetUnion::ModRevision(revision)),
        Property::Value(value) => (CompareTarget::Value, TargetUnion::Value(bytes(&value))),
    };
    proto::Compare {
        result: result.into(),
        target: target.into(),
        key: bytes(&compare.key),
        target_union: Some(with),
    }
}

fn request_op(op: &TxnOp<'_>) -> proto::RequestOp {
    let request = match op {
        TxnOp::Range(read) => Request::Range(range(read)),
        TxnOp::Put { key, value, lease } => Request::Put(proto::PutRequest {
            key: bytes(key),
            value: bytes(value),
            lease: lease.map_or(0, |lease| lease.get()),
        }),
        TxnOp::Delete { key } => {
            Request::DeleteRange(proto::DeleteRangeRequest { key: bytes(key) })
        }
    };
    proto::RequestOp { request: Some(request) }
}

pub(crate) fn range(range: &Range<'_>) -> proto::RangeRequest {
    let revision = |token: Option<tenure_core::Token>| {
        token.and_then(|token| i64::try_from(token.get()).ok()).unwrap_or_default()
    };
    let order = if range.latest_first { SortOrder::Descend } else { SortOrder::Ascend };
    // Keys are stored in order. With any sort order, etcd would read the whole range before it
    // applies the limit.
    let (limit, order, target) = match range.page {
        Some(limit) => (limit.into(), SortOrder::None, proto::SortTarget::Key),
        None => (range.one.into(), order, proto::SortTarget::Create),
    };
    proto::RangeRequest {
        key: bytes(&range.key),
        range_end: range.end.as_ref().map(bytes).unwrap_or_default(),
        limit,
        sort_order: order.into(),
        sort_target: target.into(),
        keys_only: range.keys_only,
        min_create_revision: revision(range.from),
        max_create_revision: revision(range.to),
    }
}

/// Describes the keys that `operation` reads or writes, for a message.
pub(crate) fn keys(operation: &Operation<'_>) -> Vec<String> {
    let key = |key: &Bytes<'_>| format!("the key \"{}\"", Excerpt::of(&bytes(key)));
    let range = |range: &Range<'_>| match range.end {
        Some(_) => format!("the keys from \"{}\"", Excerpt::of(&bytes(&range.key))),
        None => key(&range.key),
    };
    let mut keys = match operation {
        Operation::Range(read) => vec![range(read)],
        Operation::Txn(txn) => {
            let ops = txn.success().chain(txn.failure()).map(|op| match op {
                TxnOp::Range(read) => range(read),
                TxnOp::Put { key: written, .. } | TxnOp::Delete { key: written } => key(written),
            });
            ops.chain(txn.compare.iter().map(|compare| key(&compare.key))).collect()
        }
        Operation::Watch { key: watched } => vec![key(watched)],
        Operation::Grant { .. }
        | Operation::TimeToLive { .. }
        | Operation::KeepAlive { .. }
        | Operation::Revoke { .. } => Vec::new(),
    };
    keys.sort();
    keys.dedup();
    keys
}

pub(crate) fn bytes(bytes: &Bytes<'_>) -> Vec<u8> {
    bytes.parts().concat()
}
