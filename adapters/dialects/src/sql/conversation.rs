use super::{Answer, DialectError, Statement};

/// An operation of one or more statements. The driver sends each statement and passes the server's
/// answer to [`next`](Self::next).
pub trait Conversation<'a> {
    /// The result of the operation.
    type Reply;

    /// Handles the answer to the last statement, and returns the next step.
    #[must_use]
    fn next(&mut self, answer: Answer<'_>) -> Step<'a, Self::Reply>;
}

/// The driver's next action.
#[derive(Debug)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every step")]
#[expect(clippy::large_enum_variant, reason = "there is no allocator to box a statement with")]
pub enum Step<'a, R> {
    /// Send this statement, and pass the answer to [`Conversation::next`].
    Send(Statement<'a>),
    /// The operation has finished. A [`DialectError`] says whether the server may have executed it.
    Done(Result<R, DialectError>),
}
