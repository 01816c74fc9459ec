use std::collections::HashSet;

use futures_util::future::join_all;
use tenure_core::Nonce;
use tenure_dialects::redis::quorum::{self, Member, Membership, quorum_of};
use tenure_store::{ConnectError, StoreError};
use tenure_support::timeouts;

use super::node::Node;
use crate::failure::combine;

/// How often the servers are looked at: after each of two steps, and once more for a client that was
/// faster.
const LOOKS: usize = 4;

/// A quorum, and which node each server is, if it votes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Formed {
    pub(super) quorum: Nonce,
    pub(super) seated: Vec<Option<Nonce>>,
}

/// Finds the quorum that the servers are, or makes them one. A server that has one of the
/// `connect_errors` is not asked again.
pub(super) async fn gather(
    nodes: &[Node],
    connect_errors: &[Option<StoreError>],
) -> Result<Formed, ConnectError> {
    let census = async |(node, error): (&Node, &Option<StoreError>)| match error {
        None => node.census(timeouts::DEFAULT).await,
        Some(error) => Err(error.clone()),
    };
    for _ in 0..LOOKS {
        let censuses = join_all(nodes.iter().zip(connect_errors).map(census)).await;
        let mut errors = Vec::new();
        let standings: Vec<_> = censuses
            .into_iter()
            .map(|census| census.map_err(|error| errors.push(error)).ok())
            .map(|census| census.map(|census| census.standing))
            .collect();
        match next_step(&standings, (!errors.is_empty()).then(|| combine(&errors)))? {
            Next::Use(formed) => return Ok(formed),
            Next::Mark => {
                for (node, standing) in nodes.iter().zip(standings) {
                    if standing == Some(Membership::Vacant) {
                        node.change(quorum::form(fresh()?)).await?;
                    }
                }
            }
            Next::Seat(quorum) => {
                let size = u8::try_from(nodes.len()).unwrap_or(u8::MAX);
                for (node, standing) in nodes.iter().zip(standings) {
                    if let Some(Membership::Forming(id)) = standing {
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

/// More than half.
pub(super) const fn majority(nodes: usize) -> usize {
    nodes / 2 + 1
}

/// Such a server would have several votes (S25).
pub(super) fn named_twice() -> ConnectError {
    let text = "two of the addresses lead to the same server: name each server once";
    ConnectError::Invalid(text.into())
}

/// An id that nothing else has.
pub(super) fn fresh() -> Result<Nonce, ConnectError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| {
        let text = format!("cannot get random bytes from the system: {error}");
        ConnectError::Unreachable(StoreError::not_sent(text))
    })?;
    Ok(Nonce::from_bytes(bytes))
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// A majority votes.
    Use(Formed),
    /// Mark the vacant ones.
    Mark,
    /// Let the marked ones vote in this quorum.
    Seat(Nonce),
}

/// What is to be done with servers of these standings; `None`: no answer, the last of them `silent`.
pub(super) fn next_step(
    standings: &[Option<Membership>],
    silent: Option<StoreError>,
) -> Result<Next, ConnectError> {
    let size = standings.len();
    let ids: Vec<_> = standings.iter().flatten().filter_map(id).collect();
    let distinct: HashSet<_> = ids.iter().collect();
    if distinct.len() < ids.len() {
        return Err(named_twice());
    }
    let members: Vec<_> = standings.iter().flatten().filter_map(member).collect();
    let Some(&Member { quorum, nodes, .. }) = members.first() else {
        return match silent {
            Some(error) => Err(ConnectError::Unreachable(error)),
            None if ids.len() < size => Ok(Next::Mark),
            None => Ok(Next::Seat(quorum_of(ids))),
        };
    };
    // Two lists of servers that met at their first connect: each might find a majority of its own (S26).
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
            "these servers are of a quorum of {nodes}, and {size} were named: name all of them"
        )));
    }

    let voters = members.len();
    if voters < size && ids.len() == size && quorum_of(ids) == quorum {
        return Ok(Next::Seat(quorum));
    }
    if voters >= majority(size) {
        let member = |standing: &Option<_>| standing.as_ref().and_then(member);
        let seated = standings.iter().map(|standing| Some(member(standing)?.node)).collect();
        return Ok(Next::Use(Formed { quorum, seated }));
    }
    Err(silent.map_or_else(
        || {
            ConnectError::Unsafe(format!(
                "only {voters} of the {size} servers know that they are of this quorum: the others have \
                 lost their data, and with them the highest token may be lost; when no lock is held, \
                 delete the key {} (after the prefix, if any) on all of them to start again, with \
                 tokens from 1",
                quorum::NODE
            ))
        },
        ConnectError::Unreachable,
    ))
}

const fn id(standing: &Membership) -> Option<Nonce> {
    match standing {
        Membership::Vacant => None,
        Membership::Forming(id) | Membership::Seated(Member { node: id, .. }) => Some(*id),
    }
}

const fn member(standing: &Membership) -> Option<Member> {
    match standing {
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

    fn seated(node: Nonce) -> Option<Membership> {
        Some(Membership::Seated(Member::new(node, quorum_of([A, B, C]), 3)))
    }

    fn next(standings: &[Option<Membership>]) -> Result<Next, ConnectError> {
        let silent = standings.contains(&None).then(|| StoreError::not_sent("silent"));
        next_step(standings, silent)
    }

    #[test]
    fn fresh_servers_are_all_marked_before_any_votes() {
        assert_eq!(next(&[VACANT; 3]).unwrap(), Next::Mark);
        assert_eq!(next(&[forming(A), VACANT, forming(C)]).unwrap(), Next::Mark);
        let quorum = quorum_of([A, B, C]);
        assert_eq!(next(&[forming(A), forming(B), forming(C)]).unwrap(), Next::Seat(quorum));
        let unreachable = next(&[forming(A), forming(B), None]);
        assert!(matches!(unreachable, Err(ConnectError::Unreachable(_))), "{unreachable:?}");
    }

    #[test]
    fn a_half_formed_quorum_is_completed_by_whom_it_was_begun_with() {
        let quorum = quorum_of([A, B, C]);
        assert_eq!(next(&[seated(A), forming(B), forming(C)]).unwrap(), Next::Seat(quorum));
        // D was marked after A had begun to vote: it may have been C, and forgotten.
        let Next::Use(formed) = next(&[seated(A), seated(B), forming(D)]).unwrap() else {
            panic!("seated without its memory");
        };
        assert_eq!(formed, Formed { quorum, seated: vec![Some(A), Some(B), None] });
    }

    #[test]
    fn a_majority_that_votes_is_enough_and_who_forgot_does_not() {
        let quorum = quorum_of([A, B, C]);
        for lost in [VACANT, None, forming(D)] {
            let formed = Formed { quorum, seated: vec![Some(A), None, Some(C)] };
            assert_eq!(next(&[seated(A), lost, seated(C)]).unwrap(), Next::Use(formed));
        }
    }

    /// One named A, B and C, the other D besides; or B, C and D.
    #[test]
    fn two_lists_that_meet_at_the_first_connect_make_no_two_quorums() {
        for other in [Member::new(A, quorum_of([A, B, C, D]), 4), Member::new(A, D, 3)] {
            let other = Some(Membership::Seated(other));
            for standings in [[other, seated(B), seated(C)], [seated(B), seated(C), other]] {
                let refused = next(&standings);
                assert!(matches!(refused, Err(ConnectError::Unsafe(_))), "{refused:?}");
            }
        }
    }

    #[test]
    fn without_a_majority_there_is_no_quorum() {
        let forgotten = next(&[seated(A), VACANT, VACANT]);
        assert!(matches!(forgotten, Err(ConnectError::Unsafe(_))), "{forgotten:?}");
        let silent = next(&[seated(A), VACANT, None]);
        assert!(matches!(silent, Err(ConnectError::Unreachable(_))), "{silent:?}");
    }

    #[test]
    fn a_server_named_twice_or_not_at_all_is_refused() {
        for standings in [
            &[seated(A), seated(A), seated(B)][..],
            &[forming(A), forming(A), VACANT],
            &[seated(A), seated(B)],
            &[seated(A), seated(B), seated(C), VACANT],
        ] {
            let refused = next(standings);
            assert!(matches!(refused, Err(ConnectError::Invalid(_))), "{refused:?}");
        }
    }
}
