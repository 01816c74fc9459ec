//! Recognises a commit that a synchronous standby has not confirmed.
//!
//! If a commit's wait for the standby is cancelled, the server reports success, and sends a warning
//! first. A failover may undo that commit. So a driver passes each notice to [`notice`], before it
//! accepts any result that follows the notice. If that returns an error, it is the result of every
//! statement in flight on the connection.
//!
//! The statements that grant or extend anything set `client_min_messages` for their transaction, so
//! that the server sends the warning. Use [`PROBE`] to find out whether it would arrive.

use super::error_codes::UNREPLICATED;
use crate::sql::ErrorReply;

/// Raises a harmless notice, whatever `client_min_messages` is. If the notice arrives with its
/// routine field, then no pooler or client library drops notices; see
/// [`Settings::sees_notices`](super::settings::Settings::sees_notices).
pub const PROBE: &str = "DO $$ BEGIN RAISE INFO 'tenure: checking that notices arrive'; END $$";

/// Returns an error whose outcome is unknown if a notice from `routine` (its field `R`) reports an
/// unreplicated commit. Nothing else identifies the warning: its SQLSTATE is the generic 01000, and
/// its text is translated.
#[must_use]
pub fn notice(routine: &[u8]) -> Option<ErrorReply> {
    (routine == b"SyncRepWaitForLSN").then_some(ErrorReply::of(&UNREPLICATED))
}
