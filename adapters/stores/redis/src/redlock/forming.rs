//! Finds the quorum that a list of servers belongs to, or forms a new one.
//!
//! Forming takes two steps. First every server is marked with a random node ID. Then each marked
//! server is allowed to vote in the quorum that those IDs identify.
//!
//! A server's *membership* (`standing` in its report) is `Vacant` before the first step, `Forming`
//! between the steps, and `Seated` once it votes.

use std::collections::HashSet;

use futures_util::future::join_all;
use tenure_core::Nonce;
use tenure_dialects::redis::quorum::{self, Member, Membership, quorum_of};
use tenure_store::{ConnectError, StoreError};
use tenure_support::timeouts;

use super::node::Node;
use crate::failure::combine;

/// How often the servers' membership is read: once for each of the two steps, once for the result,
/// and once more in case another client was faster.
const MAX_ROUNDS: usize = 4;

/// A quorum and its voting servers.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Formed {
    pub(super) quorum: Nonce,
    /// The node ID of each server, or `None` if it does not vote.
    pub(super) node_ids: Vec<Option<Nonce>>,
}

/// Returns the servers' quorum, after forming it if there is none. A server that has one of the
/// `connect_errors` is not asked again.
pub(super) async fn find_or_form(
    nodes: &[Node],
    connect_errors: &[Option<StoreError>],
) -> Result<Formed, ConnectError> {
    let read_report = async |(node, error): (&Node, &Option<StoreError>)| match error {
        None => node.census(timeouts::DEFAULT).await,
        Some(error) => Err(error.clone()),
    };
    for _ in 0..MAX_ROUNDS {
        let mut memberships = Vec::new();
        let mut errors = Vec::new();
        for report in join_all(nodes.iter().zip(connect_errors).map(read_report)).await {
            match report {
                Ok(report) => memberships.push(Some(report.standing)),
                Err(error) => {
                    memberships.push(None);
                    errors.push(error);
                }
            }
        }

        let unreachable = (!errors.is_empty()).then(|| combine(&errors));
        match next_step(&memberships, unreachable)? {
            Next::Use(formed) => return Ok(formed),
            Next::Mark => {
                for (node, membership) in nodes.iter().zip(memberships) {
                    if membership == Some(Membership::Vacant) {
                        node.change(quorum::form(random_id()?)).await?;
                    }
                }
            }
            Next::EnableVoting(quorum) => {
                let size = u8::try_from(nodes.len()).unwrap_or(u8::MAX);
                for (node, membership) in nodes.iter().zip(memberships) {
                    if let Some(Membership::Forming(id)) = membership {
                        node.change(quorum::enable_voting(Member::new(id, quorum, size), None))
                            .await?;
                    }
                }
            }
        }
    }
    Err(ConnectError::Unsafe(
        "other clients are changing this quorum: connect again when they have finished".into(),
    ))
}

/// Returns the smallest number that is more than half of `nodes`.
pub(super) const fn majority(nodes: usize) -> usize {
    nodes / 2 + 1
}

/// Returns the error for a server that is named twice, which would give it two votes (S25).
pub(super) fn named_twice() -> ConnectError {
    let text = "two of the addresses lead to the same server: name each server once";
    ConnectError::Invalid(text.into())
}

/// Returns a new random node ID.
pub(super) fn random_id() -> Result<Nonce, ConnectError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        let text = format!("cannot get random bytes from the system: {error}");
        ConnectError::Unreachable(StoreError::not_sent(text))
    })?;
    Ok(Nonce::from_bytes(bytes))
}

/// The next step towards a usable quorum.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// Use this quorum, since a majority votes in it.
    Use(Formed),
    /// Give a node ID to each server that has none.
    Mark,
    /// Let the marked servers vote in this quorum.
    EnableVoting(Nonce),
}

/// Decides the next step from the servers' memberships. `None` is a server that did not answer, and
/// `unreachable` is the error of those servers.
pub(super) fn next_step(
    memberships: &[Option<Membership>],
    unreachable: Option<StoreError>,
) -> Result<Next, ConnectError> {
    let size = memberships.len();
    let ids: Vec<_> = memberships.iter().flatten().filter_map(id).collect();
    let distinct: HashSet<_> = ids.iter().collect();
    if distinct.len() < ids.len() {
        return Err(named_twice());
    }

    let members: Vec<_> = memberships.iter().flatten().filter_map(member).collect();
    let Some(&Member { quorum, nodes, .. }) = members.first() else {
        // No server votes yet. Forming a quorum needs all of them.
        return match unreachable {
            Some(error) => Err(ConnectError::Unreachable(error)),
            None if ids.len() < size => Ok(Next::Mark),
            None => Ok(Next::EnableVoting(quorum_of(ids))),
        };
    };

    // Two clients with overlapping lists have formed quorums at the same time. Each could find its
    // own majority (S26).
    if members.iter().any(|member| member.quorum != quorum) {
        return Err(ConnectError::Unsafe(format!(
            "these servers vote in different quorums: name the same ones everywhere, and delete the \
             key {} (after the prefix, if any) on those that came from another; or, when no lock is \
             held, on all of them to start again, with tokens from 1",
            quorum::NODE
        )));
    }
    if usize::from(nodes) != size {
        return Err(ConnectError::Invalid(format!(
            "these servers belong to a quorum of {nodes}, but {size} were named: name all of them"
        )));
    }

    let voters = members.len();
    // Complete a partly formed quorum, but only with the nodes that it was started with.
    if voters < size && ids.len() == size && quorum_of(ids) == quorum {
        return Ok(Next::EnableVoting(quorum));
    }
    if voters >= majority(size) {
        let node_id = |membership: &Option<Membership>| Some(member(membership.as_ref()?)?.node);
        let node_ids = memberships.iter().map(node_id).collect();
        return Ok(Next::Use(Formed { quorum, node_ids }));
    }

    if let Some(error) = unreachable {
        return Err(ConnectError::Unreachable(error));
    }
    Err(ConnectError::Unsafe(format!(
        "only {voters} of the {size} servers still belong to this quorum: the others have lost \
         their data, and with them the highest token may be lost; when no lock is held, delete the \
         key {} (after the prefix, if any) on all of them to start again, with tokens from 1",
        quorum::NODE
    )))
}

const fn id(membership: &Membership) -> Option<Nonce> {
    match membership {
        Membership::Vacant => None,
        Membership::Forming(id) | Membership::Seated(Member { node: id, .. }) => Some(*id),
    }
}

const fn member(membership: &Membership) -> Option<Member> {
    match membership {
        Membership::Vacant | Membership::Forming(_) => None,
        Membership::Seated(member) => Some(*member),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Nonce = Nonce::from_bytes([0xa0; 16]);
    const B: Nonce = Nonce::from_bytes([0x0b; 16]);
    const C: Nonce = Nonce::from_bytes([0xcc; 16]);
    const D: Nonce = Nonce::from_bytes([0x1d; 16]);

    const VACANT: Option<Membership> = Some(Membership::Vacant);

    fn forming(node: Nonce) -> Option<Membership> {
        Some(Membership::Forming(node))
    }

    fn voting(node: Nonce) -> Option<Membership> {
        Some(Membership::Seated(Member::new(node, quorum_of([A, B, C]), 3)))
    }

    fn next(memberships: &[Option<Membership>]) -> Result<Next, ConnectError> {
        let unreachable = memberships.contains(&None).then(|| StoreError::not_sent("no answer"));
        next_step(memberships, unreachable)
    }

    #[test]
    fn fresh_servers_are_all_marked_before_any_votes() {
        assert_eq!(next(&[VACANT; 3]).unwrap(), Next::Mark);
        assert_eq!(next(&[forming(A), VACANT, forming(C)]).unwrap(), Next::Mark);
        let quorum = quorum_of([A, B, C]);
        assert_eq!(
            next(&[forming(A), forming(B), forming(C)]).unwrap(),
            Next::EnableVoting(quorum)
        );
        let unreachable = next(&[forming(A), forming(B), None]);
        assert!(matches!(unreachable, Err(ConnectError::Unreachable(_))), "{unreachable:?}");
    }

    #[test]
    fn partly_formed_quorum_is_completed_only_with_original_nodes() {
        let quorum = quorum_of([A, B, C]);
        assert_eq!(next(&[voting(A), forming(B), forming(C)]).unwrap(), Next::EnableVoting(quorum));
        // D was marked after A began to vote, so it may be C after a data loss.
        let Next::Use(formed) = next(&[voting(A), voting(B), forming(D)]).unwrap() else {
            panic!("a server that may have lost its data must not vote");
        };
        assert_eq!(formed, Formed { quorum, node_ids: vec![Some(A), Some(B), None] });
    }

    #[test]
    fn voting_majority_is_used_without_servers_that_lost_data() {
        let quorum = quorum_of([A, B, C]);
        for lost in [VACANT, None, forming(D)] {
            let formed = Formed { quorum, node_ids: vec![Some(A), None, Some(C)] };
            assert_eq!(next(&[voting(A), lost, voting(C)]).unwrap(), Next::Use(formed));
        }
    }

    /// One client named A, B and C. The other named A, B, C and D, or else B, C and D.
    #[test]
    fn servers_of_different_quorums_are_refused() {
        for other in [Member::new(A, quorum_of([A, B, C, D]), 4), Member::new(A, D, 3)] {
            let other = Some(Membership::Seated(other));
            for memberships in [[other, voting(B), voting(C)], [voting(B), voting(C), other]] {
                let refused = next(&memberships);
                assert!(matches!(refused, Err(ConnectError::Unsafe(_))), "{refused:?}");
            }
        }
    }

    #[test]
    fn without_a_majority_there_is_no_quorum() {
        let flushed = next(&[voting(A), VACANT, VACANT]);
        assert!(matches!(flushed, Err(ConnectError::Unsafe(_))), "{flushed:?}");
        let no_answer = next(&[voting(A), VACANT, None]);
        assert!(matches!(no_answer, Err(ConnectError::Unreachable(_))), "{no_answer:?}");
    }

    #[test]
    fn duplicate_missing_or_extra_server_is_refused() {
        for memberships in [
            &[voting(A), voting(A), voting(B)][..],
            &[forming(A), forming(A), VACANT],
            &[voting(A), voting(B)],
            &[voting(A), voting(B), voting(C), VACANT],
        ] {
            let refused = next(memberships);
            assert!(matches!(refused, Err(ConnectError::Invalid(_))), "{refused:?}");
        }
    }
}
