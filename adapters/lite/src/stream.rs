use core::{
    fmt,
    task::{Context, Poll},
};

/// Opens streams to a Redis server. A function `|| async { Ok(stream) }` implements it.
pub trait Connect {
    /// The stream. It is closed by dropping it.
    type Stream: Stream;
    /// Why a connect failed. It is logged, so it must not contain a secret.
    type Error: fmt::Display;
    /// A connect in progress. It is dropped when it times out.
    type Future: Future<Output = Result<Self::Stream, Self::Error>>;

    /// Opens a new stream, with `TCP_NODELAY`. Never take it from a pool: a reply that is still
    /// outstanding there could give two holders.
    fn connect(&mut self) -> Self::Future;
}

impl<C, F, S, E> Connect for C
where
    C: FnMut() -> F,
    F: Future<Output = Result<S, E>>,
    S: Stream,
    E: fmt::Display,
{
    type Stream = S;
    type Error = E;
    type Future = F;

    fn connect(&mut self) -> F {
        self()
    }
}

/// A byte stream, with the methods of `AsyncRead` and `AsyncWrite` in `futures-io`.
pub trait Stream {
    /// Why the stream failed.
    type Error: fmt::Display;

    /// Reads some bytes, and returns their number, or 0 at the end of the stream.
    fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<Result<usize, Self::Error>>;

    /// Writes some bytes, and returns their number. After `Pending`, it gets the same bytes again.
    fn poll_write(
        &mut self,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<Result<usize, Self::Error>>;

    /// Sends the bytes that it has buffered.
    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), Self::Error>>;
}
