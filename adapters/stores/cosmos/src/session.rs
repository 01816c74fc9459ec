//! Remembers Cosmos DB's session tokens, which have nothing to do with fencing tokens.
//!
//! A session token names a position in a partition's log. A read that carries one is served only by
//! a replica that has reached it. Under Session consistency, a read without one may be stale.

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use tenure_azure::Answer;
use tenure_dialects::record::DialectError;

/// The most partitions to remember, which bounds the size of the header.
const MAX_PARTITIONS: usize = 128;

/// After this many consecutive reads that no replica could serve, the tokens are discarded. If the
/// container was deleted and created again, the old tokens would be refused forever.
const MAX_LAGGING_READS: u8 = 8;

/// The newest session token that this client has received from each partition of its container.
#[derive(Default)]
pub(crate) struct Session(Mutex<State>);

#[derive(Default)]
struct State {
    /// The newest token of each partition, parsed and as text, by the partition's number.
    tokens: BTreeMap<u64, (Progress, String)>,
    lagging_reads: u8,
}

/// A partition's version, which rises at a failover, and its log sequence number.
type Progress = (i64, i64);

impl Session {
    /// Returns the value of `x-ms-session-token` for a read.
    pub(crate) fn header(&self) -> Option<String> {
        let state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let tokens: Vec<_> = state.tokens.values().map(|(_, token)| token.as_str()).collect();
        (!tokens.is_empty()).then(|| tokens.join(","))
    }

    /// Remembers the token of a response about an item, unless a newer one is known.
    pub(crate) fn observe(&self, answer: &Answer) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if DialectError::of(answer.status, &answer.headers) == DialectError::Lagging {
            state.lagging_reads += 1;
            if state.lagging_reads == MAX_LAGGING_READS {
                *state = State::default();
            }
            return;
        }
        if matches!(answer.status, 200 | 404) {
            state.lagging_reads = 0;
        }
        let header = answer.headers.lines().find_map(|l| l.strip_prefix("x-ms-session-token: "));
        for token in header.unwrap_or_default().split(',') {
            let Some((partition, progress)) = parse(token) else { continue };
            if state.tokens.get(&partition).is_none_or(|(known, _)| *known < progress) {
                state.tokens.insert(partition, (progress, token.to_owned()));
            }
            // A split gives new partitions higher numbers, so the lowest most likely no longer
            // exists.
            if state.tokens.len() > MAX_PARTITIONS {
                state.tokens.pop_first();
            }
        }
    }
}

/// Parses `PARTITION:VERSION#LSN[#REGION=LSN…]` or `PARTITION:LSN`.
fn parse(token: &str) -> Option<(u64, Progress)> {
    let (partition, rest) = token.split_once(':')?;
    let mut numbers = rest.split('#').map(str::parse);
    let first = numbers.next()?.ok()?;
    let progress = match numbers.next() {
        Some(lsn) => (first, lsn.ok()?),
        None => (-1, first),
    };
    Some((partition.parse().ok()?, progress))
}
