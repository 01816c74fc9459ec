//! The result of a reader's fence check, which is the same on all servers.

use tenure_core::{Fence, ReadToken, StaleToken, Token};

use super::{
    Answer, Conversation, DialectError, ErrorCode, ErrorReply, Key, Statement, Step, lease::token,
};

/// A reader's fence check in progress.
///
/// The server answers with the higher of two tokens: the reader's, and the last writer's. The
/// reader is rejected if the writer's is higher (S37).
#[derive(Clone, Copy, Debug)]
pub struct ReadCheck {
    offered: Token,
    error: fn(ErrorCode) -> ErrorReply,
}

impl ReadCheck {
    pub(crate) fn start<'a>(
        resource: &[u8],
        token: ReadToken,
        error: fn(ErrorCode) -> ErrorReply,
        statement: impl FnOnce(Key, Token) -> Statement<'a>,
    ) -> (Self, Step<'a, Result<(), StaleToken>>) {
        let offered = token.to_grant();
        let step = match Key::checked(resource) {
            Ok(key) => Step::Send(statement(key, offered)),
            Err(error) => Step::Done(Err(error)),
        };
        (Self { offered, error }, step)
    }
}

impl<'a> Conversation<'a> for ReadCheck {
    type Reply = Result<(), StaleToken>;

    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Self::Reply> {
        let higher = match answer {
            Answer::Error(code) => {
                return Step::Done(Err(DialectError::Answered((self.error)(code))));
            }
            Answer::Row([cell]) => token(*cell),
            Answer::Row(_) => None,
            Answer::Done { last_id, .. } => Token::new(last_id),
        };
        let higher = higher.filter(|higher| *higher >= self.offered).ok_or(DialectError::Garbled);
        Step::Done(higher.map(|higher| Fence::restored(higher).admit(self.offered)))
    }
}
