//! Ends a connection at the first reply that cannot belong to its command.
//!
//! Replies are matched to commands only by their order, so one stray value gives every later
//! request the reply to an earlier one, which may be a grant. The check therefore sits below the
//! client library. A request could not check its own reply in time: it may have been cancelled, or
//! be polled after the next request.

use std::{
    collections::VecDeque,
    io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::framing::{Frame, Framer, Garbled};

/// A stream that reports its end instead of delivering an impossible reply.
pub(crate) struct CheckedStream<S> {
    stream: S,
    commands: Framer,
    replies: Framer,
    /// The commands that have been written and not answered, oldest first.
    unanswered: VecDeque<Command>,
    is_garbled: Arc<AtomicBool>,
}

#[derive(Clone, Copy)]
enum Command {
    /// Each of Tenure's scripts returns a bulk string or an error.
    Script,
    Other,
}

impl<S> CheckedStream<S> {
    /// `is_garbled` is set at an impossible reply. Setting it also ends the stream.
    pub(crate) fn new(stream: S, is_garbled: Arc<AtomicBool>) -> Self {
        Self {
            stream,
            commands: Framer::default(),
            replies: Framer::default(),
            unanswered: VecDeque::new(),
            is_garbled,
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for CheckedStream<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Self { stream, replies, unanswered, is_garbled, .. } = self.get_mut();
        if is_garbled.load(Ordering::Acquire) {
            return Poll::Ready(Ok(()));
        }

        let start = buffer.filled().len();
        ready!(Pin::new(stream).poll_read(cx, buffer))?;

        let received = &buffer.filled()[start..];
        if replies.feed(received, |reply| match_reply(unanswered, reply)).is_err() {
            is_garbled.store(true, Ordering::Release);
            // The replies before it are withheld too, because one of them may be the stray one.
            buffer.set_filled(start);
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for CheckedStream<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let Self { stream, commands, unanswered, .. } = self.get_mut();
        let length = ready!(Pin::new(stream).poll_write(cx, bytes))?;

        let record = |command: Frame<'_>| {
            let is_script = matches!(command.first_word(), b"EVAL" | b"EVALSHA");
            unanswered.push_back(if is_script { Command::Script } else { Command::Other });
            Ok(())
        };
        commands.feed(&bytes[..length], record).map_err(|Garbled| io::ErrorKind::InvalidInput)?;
        Poll::Ready(Ok(length))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

/// Removes the command that `reply` answers, unless it is a push that answers none.
fn match_reply(unanswered: &mut VecDeque<Command>, reply: Frame<'_>) -> Result<(), Garbled> {
    let confirms_subscription = reply.first_word().ends_with(b"subscribe");
    if reply.is_push() && !confirms_subscription {
        return Ok(());
    }

    let is_possible = match unanswered.pop_front() {
        Some(Command::Script) => reply.is_bulk_string() || reply.is_error(),
        Some(Command::Other) => reply.first_word() != b"message",
        None => false,
    };
    if is_possible { Ok(()) } else { Err(Garbled) }
}
