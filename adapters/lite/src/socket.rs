use alloc::{boxed::Box, collections::VecDeque, format, string::String, vec::Vec};
use core::{
    pin::Pin,
    task::{Context, Poll, ready},
};

use crate::stream::{Connect, Stream as _};

/// One stream, from its connect on. Writes are queued, so that one that stalls delays no timer.
pub(crate) enum Socket<C: Connect> {
    Connecting(Pin<Box<C::Future>>),
    Open { stream: C::Stream, unsent: VecDeque<Vec<u8>>, is_flushed: bool },
}

pub(crate) enum Progress {
    Connected,
    /// This many bytes were read, or 0 at the end of the stream.
    Read(usize),
}

impl<C: Connect> Socket<C> {
    pub(crate) fn send(&mut self, bytes: &[u8]) {
        if let Self::Open { unsent, is_flushed, .. } = self {
            // Each write is queued separately. A pending write must be repeated with the same
            // bytes, because some streams report it as complete later.
            unsent.push_back(bytes.into());
            *is_flushed = false;
        }
    }

    /// Completes the connect, or else writes the queued bytes and reads into `buffer`.
    pub(crate) fn poll(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<Result<Progress, String>> {
        let (stream, unsent, is_flushed) = match self {
            Self::Open { stream, unsent, is_flushed } => (stream, unsent, is_flushed),
            Self::Connecting(future) => {
                let stream =
                    ready!(future.as_mut().poll(cx)).map_err(|error| format!("{error}"))?;
                *self = Self::Open { stream, unsent: VecDeque::new(), is_flushed: true };
                return Poll::Ready(Ok(Progress::Connected));
            }
        };

        let message = |error| format!("{error}");
        while let Some(bytes) = unsent.front_mut() {
            match stream.poll_write(cx, bytes).map_err(message)? {
                Poll::Ready(length) if length >= bytes.len() => {
                    unsent.pop_front();
                }
                // The stream takes no more bytes, so it has ended.
                Poll::Ready(0) => return Poll::Ready(Ok(Progress::Read(0))),
                Poll::Ready(length) => {
                    bytes.drain(..length);
                }
                Poll::Pending => break,
            }
        }
        if unsent.is_empty() && !*is_flushed {
            *is_flushed = stream.poll_flush(cx).map_err(message)?.is_ready();
        }

        stream.poll_read(cx, buffer).map_ok(Progress::Read).map_err(message)
    }
}
