//! Lock requests for etcd and Azure Blob Storage, and the fence of a page blob.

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
    /// A token for the fence of a page blob. Without a `range`, it is installed.
    struct PageOffer: FromJs { token: Token, range: Option<PageRange> }
}

js_struct! {
    /// A token that a fence has rejected, and the highest that it has seen.
    StaleToken: ToJs { offered: Token, highest: Token }
}

dialect! {
    /// The JSON gateway of etcd.
    #[cfg(feature = "etcd")]
    fn etcd_gateway(question: LockRequest, exchange: Exchange<Message, Bytes>) -> Result<Reply, Stop> {
        let LockRequest { lock, request } = question;
        let seat = etcd::ReusableLease::own(request.nonce());
        let (mut conversation, step) = etcd::start(lock.as_bytes(), request, seat);
        crate::etcd::run(step, exchange, |answer| conversation.next(answer))
            .map_err(|stop| stop.interrupted(|failure| conversation.interrupted(failure)))
    }

    #[cfg(feature = "etcd")]
    fn etcd_reader(question: LockRequest, exchange: Exchange<Message, EtcdQueue>) -> Result<Reply, Stop> {
        let LockRequest { lock, request } = question;
        let seat = etcd::ReusableLease::own(request.nonce());
        let (mut conversation, step) = etcd::start_shared(lock.as_bytes(), request, seat);
        crate::etcd::run(step, exchange, |answer| conversation.next(answer))
            .map_err(|stop| stop.interrupted(|failure| conversation.interrupted(failure)))
    }

    /// Returns whether a lock is held.
    #[cfg(feature = "etcd")]
    fn etcd_taken(lock: String, exchange: Exchange<Message, Bytes>) -> Result<bool, Stop> {
        let (mut look, step) = etcd::inspect(lock.as_bytes());
        Ok(crate::etcd::run(step, exchange, |answer| look.next(answer))? != etcd::Observation::Free)
    }

    /// Returns the highest token if this one is stale.
    #[cfg(feature = "etcd")]
    fn etcd_fence(question: FenceOffer, exchange: Exchange<Message, Bytes>) -> Result<Option<Token>, Stop> {
        let (offer, step) = etcd::fence::install(question.resource.as_bytes(), question.token);
        Ok(crate::etcd::run(step, exchange, |answer| offer.next(answer))?.err().map(|stale| stale.highest))
    }

    /// Azure Blob Storage. A message is the head of a request to the blob `path`, and an answer is
    /// the head of the response.
    #[cfg(feature = "azure")]
    fn azure_blob(question: LockRequest, exchange: Exchange<Message, Bytes>) -> Result<Reply, Stop> {
        let blob = BlobName::of(question.lock.as_bytes());
        let (mut conversation, mut step) = azure_blob::start(question.request);
        loop {
            let operation = match step {
                azure_blob::Step::Send(operation) => operation,
                azure_blob::Step::Done(outcome) => {
                    return outcome.map_err(|error| {
                        Stop::failed(conversation.interrupted(error.failure()), &error)
                    });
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
        let head = exchange.send(|| Message::new(&BlobName::of(lock.as_bytes()), &azure_blob::inspect()))?;
        let sight = azure_blob::Observation::read(azure_blob::Answer::read(text(&head)));
        Ok(sight.map_err(|error| Stop::failed(error.failure(), &error))? != azure_blob::Observation::Free)
    }

    /// The fence of a page blob. The result is the rejection, if there is one.
    #[cfg(feature = "azure")]
    fn azure_fence(offer: PageOffer, exchange: Exchange<Message, Bytes>) -> Result<Option<StaleToken>, Stop> {
        let (mut conversation, mut step) = match offer.range {
            Some(PageRange { first, last }) => azure_blob::fence::write(offer.token, (first, last)),
            None => azure_blob::fence::install(offer.token),
        };
        loop {
            let operation = match step {
                azure_blob::Step::Send(operation) => operation,
                azure_blob::Step::Done(Ok(decision)) => return Ok(decision.err()),
                azure_blob::Step::Done(Err(error)) => return Err(Stop::failed(error.failure(), &error)),
            };
            let head = exchange.send(|| Message::new(&"", &operation))?;
            step = conversation.next(azure_blob::Answer::read(text(&head)));
        }
    }
}
