//! Sends many requests as one statement.

use std::time::Duration;

use tenure_core::{Reply, RequestKind};
use tenure_dialects::postgres::{batches, renewals, table_lock::Table};
use tenure_store::StoreError;
use tenure_support::admission::{Operation, Request};

use super::table_gate::TableGate;
use crate::session::Session;

/// The errors that one row can cause, and that roll the whole statement back: a lock timeout, a
/// conflict, a deadlock, a token out of range, and a lock table without room for a release's bucket.
const ROW_ERRORS: [&str; 6] = ["55P03", "40001", "40P01", "22003", "23514", "53200"];

/// Returns each request's reply, or `None` if it must be sent alone.
pub(super) async fn execute_batch(
    session: &Session,
    tables: &TableGate,
    operation: Operation,
    requests: &[Request<'_>],
    row_timeout: Duration,
) -> Result<Vec<Option<Reply>>, StoreError> {
    tables.pass(session, |table| table == Table::LEASE).await?;

    // Send the valid requests. `encoded` has one flag for each request: whether it was included.
    let mut replies = Vec::with_capacity(requests.len());
    let (encoded, sent) = match operation {
        Operation::Acquire => {
            let mut names = Vec::new();
            let (encoded, rows) = encode(requests, |lock, kind| {
                let RequestKind::Acquire { nonce, term, .. } = kind else { return None };
                let row = batches::acquire(lock, nonce, term, names.len()).ok()?;
                names.extend_from_slice(lock);
                Some(row)
            });
            let sent = requests.iter().zip(&encoded).filter(|(_, is_valid)| **is_valid);
            let waiters: Vec<_> = sent.map(|(it, _)| batches::waiter(it.seniority)).collect();

            // Half of the time is left for sending the requests alone.
            let timeout = row_timeout / 2;
            let keep = |reply| replies.push(Some(reply));
            let operation = batches::acquire_many(&rows, &waiters, &names, timeout, keep);
            (encoded, session.converse(operation).await)
        }
        Operation::Renew => {
            let (encoded, rows) = encode(requests, |lock, kind| {
                let RequestKind::Renew { nonce, term } = kind else { return None };
                renewals::renewal(lock, nonce, term).ok()
            });
            let keep = |reply| replies.push(reply);
            (encoded, session.converse(renewals::renew_many(&rows, keep)).await)
        }
        Operation::Release => {
            let (encoded, rows) =
                encode(requests, |lock, kind| batches::release(lock, kind.nonce()).ok());
            let keep = |reply| replies.push(reply);
            (encoded, session.converse(batches::release_many(&rows, keep)).await)
        }
    };

    if let Err(error) = &sent {
        tables.failed(error, |table| table == Table::LEASE);
    }

    // After an error that one row may have caused, the requests are sent alone. Any other error
    // fails the whole batch.
    if let Err(error) = sent
        && encoded.contains(&true)
        && !error.code().is_some_and(|code| ROW_ERRORS.contains(&code))
    {
        return Err(error);
    }

    // Match the replies to the requests that were included.
    let mut replies = replies.into_iter();
    Ok(encoded.into_iter().map(|sent| if sent { replies.next()? } else { None }).collect())
}

/// Returns which requests are valid, and their encodings. An invalid request is left out, and gets
/// its error when it is sent alone.
fn encode<T>(
    requests: &[Request<'_>],
    mut encode: impl FnMut(&[u8], RequestKind) -> Option<T>,
) -> (Vec<bool>, Vec<T>) {
    let mut rows = Vec::with_capacity(requests.len());
    let mut valid = Vec::with_capacity(requests.len());
    for request in requests {
        let row = encode(request.lock.as_bytes(), request.kind);
        valid.push(row.is_some());
        rows.extend(row);
    }
    (valid, rows)
}
