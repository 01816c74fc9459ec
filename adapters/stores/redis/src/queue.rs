//! Executes the requests of locks with a FIFO queue.

use tenure_core::{Failure, Nonce, Promise, Reply, RequestKind};
use tenure_dialects::redis::{self as dialect, Arg, Layout, queue};
use tenure_store::{Answer, Call, ConnectError, StoreError};
use tokio::time::Instant;

use crate::{client::Client, connection::Limits};

const REFUSED_FOR_NOW: Failure = Failure::Refused { permanent: false, retry_after: None };

/// Returns a new ID under which this store's waiters are notified.
pub(crate) fn new_id() -> Result<queue::Client, ConnectError> {
    let mut bytes = [0; 8];
    getrandom::fill(&mut bytes).map_err(|error| {
        let text = format!("cannot get random bytes for this client's ID: {error}");
        ConnectError::Unreachable(StoreError::not_sent(text))
    })?;
    Ok(queue::Client::from_bytes(bytes))
}

/// Returns the key of the queue of `lock`.
pub(crate) fn key(lock: &[u8]) -> Vec<u8> {
    [queue::key_prefix(lock).as_bytes(), lock].concat()
}

/// Hands `lock` to its first waiter if it is free. Any claim has that effect, so this sends one for
/// a dummy nonce. If that fails, the waiter notices when it polls.
pub(crate) async fn hand_off(client: &Client, lock: &[u8]) {
    let key = key(lock);
    let nobody = queue::Client::from_bytes([0; 8]);
    let claim = RequestKind::Claim { nonce: Nonce::from_bytes([0; 16]), term: queue::HANDED };
    let _ = client.run_once(queue::start(client.layout, lock, &key, nobody, claim)).await;
}

/// Executes `call` for the store whose queue ID is `id`.
pub(crate) async fn execute(
    client: &Client,
    id: queue::Client,
    call: Call<'_>,
) -> Result<Answer, StoreError> {
    let _admitted = client.admit(&call).await?;
    client.resubscribe();
    let Call { request, mut time_left, notices, .. } = call;
    // A watch waits for the subscription, which an enqueue does not.
    if let RequestKind::Watch { .. } = request {
        client.nodes.listen(&client.wakeups.hand_off_channel, time_left).await?;
        return Ok(Reply::Watching.into());
    }

    // A restarted server may hand the lock on from the queue in its snapshot.
    if let RequestKind::Claim { .. } = request
        && let Some(connection) = client.nodes.only_connection()
    {
        connection.admit(Limits::of(&call)).await?;
    }

    // A hand-off message has already brought the grant, so the claim needs no request.
    if let RequestKind::Claim { nonce, .. } = request
        && let Some((token, since)) = client.wakeups.take_hand_off(nonce)
    {
        let promise = Promise::Term(queue::HANDED);
        return Ok(Answer::shared(Reply::Granted { nonce, token, promise }, since));
    }

    // Register an enqueuing waiter for hand-off messages, and unregister a releasing one.
    let lock = call.lock.as_bytes();
    let key = key(lock);
    let nonce = request.nonce();
    let waiters = &client.wakeups.hand_offs;
    let waiter_key = Arg::from(nonce);
    let waiter_key = waiter_key.as_bytes();
    let was_waiting = waiters.contains(waiter_key);
    if let RequestKind::Enqueue { .. } = request {
        // Even without a reply the waiter may be in the queue, until it releases.
        waiters.add(waiter_key, nonce, notices).keep();
        // The script would find the subscription that is about to end, and the next release would
        // then take this waiter for dead and skip it.
        if let Some(ending) =
            client.nodes.ending_subscription(&client.wakeups.hand_off_channel, time_left)
        {
            let started = Instant::now();
            Box::pin(ending).await;
            time_left = time_left.map(|left| left.saturating_sub(started.elapsed()));
        }
    } else if let RequestKind::Release { .. } = request {
        waiters.remove(waiter_key, nonce);
    }

    let start = || queue::start(client.layout, lock, &key, id, request);
    let limits = Limits { time_left, ..Limits::of(&call) };
    let mut reply = client.run(start, limits).await;
    if let RequestKind::Renew { .. } | RequestKind::Release { .. } = request
        && client.layout == Layout::Cluster
        && reply.as_ref().is_err_and(|error| error.failure() == REFUSED_FOR_NOW)
    {
        // While a slot migrates, a node refuses a script if it lacks one of its keys, such as an
        // empty queue. A holder does not need the queue, so retry without it. Ignore a `Gone` from
        // that retry, because the sender may be a waiter that is still in the queue.
        let start = || dialect::start(client.layout, lock, request);
        let without_queue = Box::pin(client.run(start, limits)).await;
        if !matches!(without_queue, Ok(Reply::Gone)) {
            reply = without_queue;
        }
    }

    let waits = match (&reply, request) {
        (Ok(Reply::Granted { .. } | Reply::Gone), _) => false,
        // A hand-off to an earlier copy of this enqueue may still be on its way, and must count
        // from that copy's time.
        (Err(error), RequestKind::Enqueue { .. }) => {
            was_waiting || error.failure() == Failure::Unknown
        }
        _ => true,
    };
    if !waits {
        waiters.remove(waiter_key, nonce);
    }
    if let Ok(Reply::Enqueued { .. } | Reply::NotYet { .. }) = reply {
        client.nodes.listen_in_background(&client.wakeups.hand_off_channel);
    }
    Ok(reply?.into())
}
