//! Shared leases: the [reader list](crate::readers) in the column `readers` of the lease table.
//!
//! The function `tenure_v1_share` of the [schema](super::SCHEMA) applies a request while it holds the
//! row's lock. So a request is one statement, and concurrent readers never collide.

use core::time::Duration;

use tenure_core::{Reply, RequestKind, Token};

use super::{
    lease::{Lease, millis},
    routing::on_primary,
};
use crate::sql::{Key, Statement, Step};

/// Selects `$columns` of a call of the function.
///
/// The function that earlier releases created has backslashes in a string, so it needs
/// `standard_conforming_strings` when the server parses it, at the first call. The setting is
/// changed inside an argument, because that is evaluated first and works behind a pooler too.
macro_rules! share {
    ($columns:literal, $request:literal, $arguments:literal) => {
        on_primary!(
            "SELECT ",
            $columns,
            " FROM tenure_v1_share(CASE set_config('standard_conforming_strings', 'on', true) WHEN 'on' THEN ",
            $request,
            " END, ",
            $arguments,
            ") WHERE random() >= 0 AND set_config('client_min_messages', 'warning', true) IS NOT NULL",
        )
    };
}

const ACQUIRE: &str =
    share!("*", "'acquire'", "$1::bytea, $2::bytea, $3::bytea, $4::bigint, $5::bigint");
const RENEW: &str = share!("done", "'renew'", "$1::bytea, '', $2::bytea, $3::bigint, $4::bigint");
const RELEASE: &str = share!("done", "'release'", "$1::bytea, '', $2::bytea, 0, $3::bigint");
const BREAK: &str = share!("remaining", "'break'", "$1::bytea, '', '', $2::bigint, $3::bigint");

/// Starts executing a reader's `request` for `lock`, like [`lease::start`](super::lease::start).
///
/// If the lock is marked, [`CHANNEL`](super::CHANNEL) is notified when the last reader leaves, and when
/// a full list has room again. Wake all waiting readers of the lock, not only one.
#[must_use]
pub fn start(lock: &[u8], request: RequestKind, timeout: Duration) -> (Lease, Step<'_, Reply>) {
    Lease::start([ACQUIRE, RENEW, RELEASE], lock, request, timeout)
}

/// Returns the statement that removes the reader with `token`. It selects the reader's remaining TTL
/// in microseconds, or no row if there is no such reader.
#[must_use]
pub fn break_reader(lock: Key, token: Token, timeout: Duration) -> Statement<'static> {
    Statement::new(BREAK, [lock.into(), token.into(), millis(timeout).into()])
}
