//! Publishes (*proclaims*) and reads (*looks at*) the value of an election's leader, on etcd and
//! Azure Blob Storage.

use alloc::string::String;

use tenure_core::{Failure, Leader as Leading, Nonce, Token};
use tenure_dialects::{
    azure_blob::{self, BlobName, Operation, leader as azure},
    etcd::{self, LeaseId},
};

use crate::{
    conversation::{Exchange, Message, Stop, dialect, text},
    js::{convert::Bytes, declare::js_struct},
    vocabulary::Micros,
};

js_struct! {
    /// The attempt that leads, its token, and the version of its value.
    Leading: FromJs, ToJs { nonce: Nonce, token: Token, edition: u32 }
}

js_struct! {
    /// A value to publish for the leader of a lock.
    struct Proclamation: FromJs { lock: String, leader: Leading, value: String }
}

js_struct! {
    /// The current leader, its remaining TTL if the store reports it, and its value.
    struct LeaderRecord: ToJs { leader: Leading, remaining: Option<Micros>, value: Bytes }
}

js_struct! {
    /// An HTTP response. The head is the status and one header per line.
    struct HttpResponse: FromJs { head: Bytes, body: Bytes }
}

#[cfg(feature = "etcd_leader")]
dialect! {
    /// Publishes a leader's value on etcd.
    fn etcd_proclaim(
        question: Proclamation,
        exchange: Exchange<Message, Bytes>,
    ) -> Result<(), Stop> {
        let Proclamation { lock, leader, value } = question;
        let lease = LeaseId::of(leader.nonce);
        let (mut proclaim, step) =
            etcd::leader::proclaim(lock.as_bytes(), leader, lease, value.as_bytes());
        published(crate::etcd::run(step, exchange, |answer| proclaim.next(answer))?)
    }

    /// Returns the current leader on etcd and its value, if there is one.
    fn etcd_look(
        lock: String,
        exchange: Exchange<Message, Bytes>,
    ) -> Result<Option<LeaderRecord>, Stop> {
        let keep = |leader, value: &[u8]| (leader, Bytes(value.into()));
        let (mut look, step) = etcd::leader::look(lock.as_bytes(), keep);
        let seen = crate::etcd::run(step, exchange, |answer| look.next(answer))?;
        Ok(seen.map(|((leader, value), remaining)| LeaderRecord { leader, remaining, value }))
    }
}

#[cfg(feature = "azure_leader")]
dialect! {
    /// Publishes a leader's value on Azure. JavaScript adds the value as the body of a `PUT`.
    fn azure_proclaim(
        question: Proclamation,
        exchange: Exchange<Message, HttpResponse>,
    ) -> Result<(), Stop> {
        let Proclamation { lock, leader, .. } = question;
        published(azure_leads(&lock, leader, exchange)?)?;
        let blob = BlobName::of_leader(lock.as_bytes());

        // Repeat the compare-and-swap until no other write comes between the read and the write.
        loop {
            let (current, _) = ask_azure(&blob, azure::look(), exchange, azure::read)?;
            let Some(write) = azure::show(leader, current) else { return published(false) };
            let (is_written, _) = ask_azure(&blob, write, exchange, azure::is_shown)?;
            if is_written {
                return Ok(());
            }
        }
    }

    /// Returns the current leader on Azure and its value, if there is one.
    fn azure_look(
        lock: String,
        exchange: Exchange<Message, HttpResponse>,
    ) -> Result<Option<LeaderRecord>, Stop> {
        // The value is read first: a client that holds the lock afterwards has held it since.
        let blob = BlobName::of_leader(lock.as_bytes());
        let (current, value) = ask_azure(&blob, azure::look(), exchange, azure::read)?;
        let Some((leader, _)) = current else { return Ok(None) };
        let leads = azure_leads(&lock, leader, exchange)?;
        Ok(leads.then_some(LeaderRecord { leader, remaining: None, value }))
    }
}

/// Fails with a permanent refusal unless a leader's value was `accepted`.
pub(crate) fn published(accepted: bool) -> Result<(), Stop> {
    let refused = Failure::Refused { permanent: true, retry_after: None };
    let message = "another client is the leader, or a later value is published";
    if accepted { Ok(()) } else { Err(Stop::failed(refused, &message)) }
}

/// Returns whether `leader` holds the lease of `lock`.
fn azure_leads(
    lock: &str,
    leader: Leading,
    exchange: &mut Exchange<Message, HttpResponse>,
) -> Result<bool, Stop> {
    let blob = BlobName::of(lock.as_bytes());
    Ok(ask_azure(&blob, azure::look_under(leader), exchange, azure::leads)?.0)
}

/// Sends a request. Returns the response's head as `read` parses it, and its body.
fn ask_azure<R>(
    blob: &BlobName<'_>,
    operation: Operation,
    exchange: &mut Exchange<Message, HttpResponse>,
    read: fn(azure_blob::Answer<'_>) -> Result<R, azure_blob::DialectError>,
) -> Result<(R, Bytes), Stop> {
    let HttpResponse { head, body } = exchange.send(|| Message::new(blob, &operation))?;
    let result = read(azure_blob::Answer::read(text(&head)));
    Ok((result.map_err(|error| Stop::failed(error.failure(), &error))?, body))
}
