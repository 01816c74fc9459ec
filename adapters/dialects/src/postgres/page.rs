//! The statements of the [lock endpoint](crate::page). Not a stable API.

use core::time::Duration;

use tenure_core::Leader;

use super::{lease::millis, routing::on_primary};
use crate::sql::{DialectError, Key, Statement, micros};
use crate::{compact::compact, page::Change};

const READ: &str = compact!(on_primary!(include_str!("page_read.sql")));
const RECORD: &str = compact!(include_str!("page_record.sql"));
const PUBLISH: &str =
    compact!(concat!(include_str!("page_publish.sql"), include_str!("proclaim.sql")));
const ERASE: &str = compact!(include_str!("page_erase.sql"));
const TAKE_OVER: &str = compact!(include_str!("page_take_over.sql"));

/// Reads the locks whose [`Key`]s are concatenated in `keys`. Each held one has a row with its index,
/// hexadecimal nonce, token, remaining µs, record, edition and value. The last three may be NULL.
#[must_use]
pub fn read(keys: &[u8]) -> Statement<'_> {
    Statement::new(READ, [keys.into()])
}

/// Returns the statement for `change`. A value that is published returns a row, and a take-over that
/// succeeds returns one with the token. `timeout` is as for [`lease::start`](super::lease::start).
///
/// # Errors
///
/// If the name or the TTL is out of range.
pub fn change<'a>(
    lock: &'a [u8],
    change: Change<'a>,
    timeout: Duration,
) -> Result<Statement<'a>, DialectError> {
    let key = Key::checked(lock)?.into();
    let timeout = millis(timeout).into();
    Ok(match change {
        Change::Record(nonce, token, record) => {
            Statement::new(RECORD, [key, nonce.into(), token.into(), record.into()])
        }
        Change::Publish(Leader { nonce, token, edition }, value) => {
            let name = lock.into();
            let nonce = nonce.into();
            let edition = i64::from(edition).into();
            let values = [key, key, name, nonce, edition, value.into(), token.into(), timeout];
            Statement::new(PUBLISH, values)
        }
        Change::Erase(nonce) => Statement::new(ERASE, [key, nonce.into()]),
        Change::TakeOver { from: (old, token), nonce, ttl } => {
            let ttl = micros(ttl)?.into();
            Statement::new(TAKE_OVER, [key, old.into(), token.into(), nonce.into(), ttl, timeout])
        }
    })
}
