use core::{
    pin::Pin,
    task::{Context, Poll},
};

use tokio::io::{self, AsyncRead, AsyncWrite, ReadBuf};

use crate::stream::Stream;

/// Makes a [`Stream`] of a type with tokio's `AsyncRead` and `AsyncWrite`. It needs no runtime.
#[derive(Debug)]
#[expect(clippy::exhaustive_structs, reason = "it only wraps")]
pub struct TokioIo<S>(pub S);

impl<S: AsyncRead + AsyncWrite + Unpin> Stream for TokioIo<S> {
    type Error = io::Error;

    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut [u8]) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(buffer);
        Pin::new(&mut self.0).poll_read(cx, &mut buffer).map_ok(|()| buffer.filled().len())
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(cx, bytes)
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(cx)
    }
}
