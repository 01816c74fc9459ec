//! Checks on a model of Azure Blob Storage that an acquire never frees a later grant (S47), even if
//! its requests arrive late. The driver reports failures as the C library does.
#![allow(
    clippy::wildcard_enum_match_arm,
    clippy::arithmetic_side_effects,
    reason = "helpers of tests are tests"
)]

use alloc::{format, string::String, vec::Vec};
use core::mem::discriminant;

use tenure_core::Waiting;

use super::*;
use crate::late_requests::{Fate, Server, simulate};

#[test]
fn a_client_never_frees_its_later_grant() {
    // The lock starts with no blob, a blob whose last token is 7, or another program's blob.
    let counted = Blob { exists: true, counter: Some(format!("{:032}:7", 0)), ..Blob::default() };
    let unmarked = Blob { exists: true, has_owner: true, ..Blob::default() };
    simulate(&[Blob::default(), counted, unmarked], Waiting::Poll);
}

#[test]
fn an_unreadable_counter_ends_the_wait_and_leaves_no_lease() {
    let blob = Blob { exists: true, has_owner: true, ..Blob::default() };
    let malformed = Blob { counter: Some("oops".into()), ..blob.clone() };
    let hidden = Blob { hidden_header: Some("x-ms-meta-tenure"), ..blob.clone() };
    let no_status = Blob { hidden_header: Some("x-ms-lease-status"), ..blob };
    simulate(&[malformed, hidden, no_status], Waiting::Poll);
}

/// A model of a lock's blob.
#[derive(Clone, Debug, Default)]
struct Blob {
    exists: bool,
    version: u32,
    /// Whether it has the metadata item `tenure0`, which marks a lock that was never granted.
    is_new: bool,
    /// Whether it has `owner`, a metadata item of another program.
    has_owner: bool,
    lease: Option<Nonce>,
    /// The metadata item `tenure1`, which is `nonce:token` of the last grant.
    counter: Option<String>,
    /// The start of the names of the headers that a CORS rule hides.
    hidden_header: Option<&'static str>,
}

impl Blob {
    /// Executes `operation`, and returns the response's status and headers, one on each line.
    fn respond(&mut self, operation: Operation) -> String {
        let head = match operation {
            Operation::Create if self.exists => "409\nx-ms-error-code: BlobAlreadyExists",
            Operation::Create => {
                self.exists = true;
                self.is_new = true;
                "201"
            }
            _ if !self.exists => "404\nx-ms-error-code: BlobNotFound",
            Operation::Acquire { nonce, .. } if self.lease.is_none_or(|held| held == nonce) => {
                self.lease = Some(nonce);
                "201"
            }
            Operation::Acquire { .. } => "409\nx-ms-error-code: LeaseAlreadyPresent",
            Operation::Look => return self.properties(),
            Operation::LookUnder { nonce } if self.is_held_by(nonce) => return self.properties(),
            Operation::Count { nonce, token, version }
                if self.is_held_by(nonce) && version.as_str() == format!("{}", self.version) =>
            {
                self.counter = Some(format!("{nonce}:{token}"));
                self.is_new = false;
                self.version += 1;
                "200"
            }
            Operation::Release { nonce } if self.is_held_by(nonce) => {
                self.lease = None;
                "200"
            }
            Operation::LookUnder { .. } | Operation::Count { .. } => "412",
            Operation::Release { .. } => "409",
            _ => unreachable!("an acquire or a release sent {operation:?}"),
        };
        head.into()
    }

    fn properties(&self) -> String {
        let status = if self.lease.is_some() { "locked" } else { "unlocked" };
        let mut lines = Vec::from([
            "200\ncontent-length: 0".into(),
            format!("etag: {}", self.version),
            format!("x-ms-lease-status: {status}"),
        ]);
        lines.extend(self.is_new.then(|| "x-ms-meta-tenure0: new".into()));
        lines.extend(self.has_owner.then(|| "x-ms-meta-owner: other".into()));
        lines.extend(self.counter.iter().map(|counter| format!("x-ms-meta-tenure1: {counter}")));
        lines.retain(|line: &String| self.hidden_header.is_none_or(|name| !line.starts_with(name)));
        lines.join("\n")
    }
}

impl Server for Blob {
    type Operation = Operation;

    fn drive(
        &mut self,
        request: RequestKind,
        network: &mut dyn FnMut(&mut Self, Operation) -> Fate,
    ) -> Result<Reply, Failure> {
        let (mut conversation, mut step) = start(request);
        let mut head = String::new();
        loop {
            let operation = match step {
                Step::Send(operation) => operation,
                Step::Done(outcome) => {
                    return outcome.map_err(|error| conversation.interrupted(error.failure()));
                }
            };
            if self.has_owner && matches!(operation, Operation::Count { .. }) {
                assert!(head.contains("x-ms-meta-owner"), "drivers copy it from the last response");
            }
            head = match network(self, operation) {
                Fate::Answered => self.respond(operation),
                Fate::Overloaded => "429".into(),
                Fate::Denied => "403".into(),
                Fate::Late => return Err(Failure::Unknown),
                Fate::Unanswered => {
                    self.execute(operation);
                    return Err(Failure::Unknown);
                }
            };
            step = conversation.next(Answer::read(&head));
        }
    }

    fn execute(&mut self, operation: Operation) {
        self.respond(operation);
    }

    fn is_same_kind(one: &Operation, other: &Operation) -> bool {
        discriminant(one) == discriminant(other)
    }

    fn rival_joins(&mut self, nonce: Nonce) {
        let acquire = RequestKind::Acquire { nonce, term: SHORTEST_TERM, block: false };
        // The result is ignored: the rival may find the lock busy, or its counter unreadable.
        let _ = self.drive(acquire, &mut |_, _| Fate::Answered);
    }

    fn rival_leaves(&mut self, nonce: Nonce) {
        self.execute(Operation::Release { nonce });
    }

    fn is_held_by(&self, nonce: Nonce) -> bool {
        self.lease == Some(nonce)
    }

    fn is_free(&self) -> bool {
        self.lease.is_none()
    }
}
