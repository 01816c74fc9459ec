//! Lock requests and fences for etcd and Azure Blob Storage.
//!
//! `dialect!` exports each function to JavaScript, and uses the names of the function and of its
//! types in the TypeScript declarations. [`crate::conversation`] explains how an operation runs.

use alloc::string::String;

use tenure_core::{Reply, StaleToken, Token};
use tenure_dialects::{
    azure_blob::{self, BlobName},
    etcd,
};

use crate::{
    conversation::{FenceOffer, LockRequest, Message, Stop, dialect, text},
    etcd::EtcdQueue,
    js::{convert::Bytes, declare::js_struct},
};

js_struct! {
    /// The first and the last byte of a write to a page blob.
    struct PageRange: FromJs { first: u64, last: u64 }
}

js_struct! {
    /// A token to check against the fence of a page blob, before a write to `range`. Without a
    /// `range`, the token is only installed.
    struct PageOffer: FromJs { token: Token, range: Option<PageRange> }
}

js_struct! {
    /// A token that a fence has rejected, and the highest that it has seen.
    StaleToken: ToJs { offered: Token, highest: Token }
}

dialect! {
    /// Runs a lock request through etcd's JSON gateway.
    #[cfg(feature = "etcd")]
    fn etcd_gateway(
        request: LockRequest,
        exchange: Exchange<Message, Bytes>,
    ) -> Result<Reply, Stop> {
        let LockRequest { lock, request } = request;
        let lease = etcd::ReusableLease::own(request.nonce());
        let (mut conversation, step) = etcd::start(lock.as_bytes(), request, lease);
        crate::etcd::run(step, exchange, |answer| conversation.next(answer))
            .map_err(|stop| stop.interrupted(|failure| conversation.interrupted(failure)))
    }

    /// Runs a reader's request for a shared lock through etcd's JSON gateway.
    #[cfg(feature = "etcd")]
    fn etcd_reader(
        request: LockRequest,
        exchange: Exchange<Message, EtcdQueue>,
    ) -> Result<Reply, Stop> {
        let LockRequest { lock, request } = request;
        let lease = etcd::ReusableLease::own(request.nonce());
        let (mut conversation, step) = etcd::start_shared(lock.as_bytes(), request, lease);
        crate::etcd::run(step, exchange, |answer| conversation.next(answer))
            .map_err(|stop| stop.interrupted(|failure| conversation.interrupted(failure)))
    }

    /// Returns whether a lock is held.
    #[cfg(feature = "etcd")]
    fn etcd_taken(lock: String, exchange: Exchange<Message, Bytes>) -> Result<bool, Stop> {
        let (mut inspection, step) = etcd::inspect(lock.as_bytes());
        let observation = crate::etcd::run(step, exchange, |answer| inspection.next(answer))?;
        Ok(observation != etcd::Observation::Free)
    }

    /// Installs a token in a fence. If the token is stale, returns the fence's higher token.
    #[cfg(feature = "etcd")]
    fn etcd_fence(
        offer: FenceOffer,
        exchange: Exchange<Message, Bytes>,
    ) -> Result<Option<Token>, Stop> {
        let (check, step) = etcd::fence::install(offer.resource.as_bytes(), offer.token);
        let decision = crate::etcd::run(step, exchange, |answer| check.next(answer))?;
        Ok(decision.err().map(|stale| stale.highest))
    }

    /// Runs a lock request on Azure Blob Storage. Each message is the head of an HTTP request for
    /// the blob `path`, and each answer is the head of its response.
    #[cfg(feature = "azure")]
    fn azure_blob(request: LockRequest, exchange: Exchange<Message, Bytes>) -> Result<Reply, Stop> {
        let LockRequest { lock, request } = request;
        let blob = BlobName::of(lock.as_bytes());
        let (mut conversation, mut step) = azure_blob::start(request);
        loop {
            let operation = match step {
                azure_blob::Step::Send(operation) => operation,
                azure_blob::Step::Done(Ok(reply)) => return Ok(reply),
                azure_blob::Step::Done(Err(error)) => {
                    return Err(Stop::failed(conversation.interrupted(error.failure()), &error));
                }
            };
            let head = exchange
                .send(|| Message::new(&blob, &operation))
                .map_err(|stop| stop.interrupted(|failure| conversation.interrupted(failure)))?;
            step = conversation.next(azure_blob::Answer::read(text(&head)));
        }
    }

    /// Returns whether a lock is held.
    #[cfg(feature = "azure")]
    fn azure_taken(lock: String, exchange: Exchange<Message, Bytes>) -> Result<bool, Stop> {
        let head = exchange.send(|| {
            let blob = BlobName::of(lock.as_bytes());
            Message::new(&blob, &azure_blob::inspect())
        })?;
        let answer = azure_blob::Answer::read(text(&head));
        match azure_blob::Observation::read(answer) {
            Ok(observation) => Ok(observation != azure_blob::Observation::Free),
            Err(error) => Err(Stop::failed(error.failure(), &error)),
        }
    }

    /// Checks a token against the fence of a page blob. Returns the rejection if it is stale.
    #[cfg(feature = "azure")]
    fn azure_fence(
        offer: PageOffer,
        exchange: Exchange<Message, Bytes>,
    ) -> Result<Option<StaleToken>, Stop> {
        let (mut conversation, mut step) = match offer.range {
            Some(PageRange { first, last }) => azure_blob::fence::write(offer.token, (first, last)),
            None => azure_blob::fence::install(offer.token),
        };
        loop {
            let operation = match step {
                azure_blob::Step::Send(operation) => operation,
                azure_blob::Step::Done(Ok(decision)) => return Ok(decision.err()),
                azure_blob::Step::Done(Err(error)) => {
                    return Err(Stop::failed(error.failure(), &error));
                }
            };
            // The path is empty, because JavaScript already has the blob's URL.
            let head = exchange.send(|| Message::new(&"", &operation))?;
            step = conversation.next(azure_blob::Answer::read(text(&head)));
        }
    }
}
