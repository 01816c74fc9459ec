//! A lease's request on a connection.

use core::time::Duration;

use tenure_core::{Failure, Instant, OpId, Reply, RequestKind};

use super::{
    error::{Error, UsageError},
    reader::{Kind, Piece},
};
use crate::redis::{
    Answer, Ask as _, ErrorReply, Layout, Namespace, conversation::command, is_reserved, resp,
};

/// The size of a connection's buffer. The request's name is at its end.
pub(super) const BUFFER: usize = 512;

/// The most bytes of a name and the prefix. The name and a command's keys then take at most 423
/// bytes, and the command is sent through the rest of the buffer.
pub(super) const LONGEST_NAME: usize = 192;

#[derive(Clone, Copy)]
pub(super) struct Request {
    pub(super) op: OpId,
    pub(super) kind: RequestKind,
    /// Where the name starts in the buffer.
    name_start: usize,
    send_by: Instant,
    respond_by: Instant,
    /// Whether the host has been given any of its bytes.
    pub(super) is_sent: bool,
    /// Whether the server lacks the script, so that the command includes it.
    loads_script: bool,
}

pub(super) fn check_name(name: &[u8], namespace: Namespace<'_>) -> Result<(), UsageError> {
    if name.is_empty() || name.len().saturating_add(namespace.prefix().len()) > LONGEST_NAME {
        return Err(UsageError::NameLength);
    }
    if is_reserved(name) { Err(UsageError::ReservedName) } else { Ok(()) }
}

impl Request {
    /// Copies `name`, which has passed [`check_name`], into `buffer`.
    pub(super) fn new(
        now: Instant,
        name: &[u8],
        (op, kind, respond_by): (OpId, RequestKind, Instant),
        buffer: &mut [u8; BUFFER],
    ) -> Self {
        let name_start = BUFFER.saturating_sub(name.len());
        buffer.iter_mut().skip(name_start).zip(name).for_each(|(place, byte)| *place = *byte);
        // At `respond_by` the lease assumes that the request was sent, so it must hear earlier.
        let lead = respond_by.as_micros().saturating_sub(now.as_micros()) / 8;
        let send_by = Instant::from_micros(respond_by.as_micros().saturating_sub(lead));
        Self { op, kind, name_start, send_by, respond_by, is_sent: false, loads_script: false }
    }

    pub(super) fn is_supported(name: &[u8], kind: RequestKind) -> bool {
        matches!(command(Layout::Standalone, name, kind), Ok(Some(it)) if !it.keys().is_empty())
    }

    /// Returns when the request is abandoned.
    pub(super) const fn deadline(&self) -> Instant {
        if self.is_sent { self.respond_by } else { self.send_by }
    }

    /// Gives up sending it unless `time` remains for the reply. A timeout would cost the socket.
    pub(super) fn reserve(&mut self, time: Duration) {
        let time = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
        let latest = self.respond_by.as_micros().saturating_sub(time);
        self.send_by = self.send_by.min(Instant::from_micros(latest));
    }

    /// Returns what it means for the lease if the request is abandoned.
    pub(super) const fn unanswered(&self) -> Failure {
        if self.is_sent { Failure::Unknown } else { Failure::NotSent }
    }

    /// Writes the command from the offset `from` to the start of `buffer`. Returns the length of that
    /// part, and of the whole command.
    pub(super) fn encode(
        &self,
        namespace: Namespace<'_>,
        from: usize,
        buffer: &mut [u8; BUFFER],
    ) -> Option<(usize, usize)> {
        /// What Tenure adds to the prefix and the name in the two keys of a command.
        const INFIXES: usize = "__tenure:1:lock:{tttt}:__tenure:1:token".len();
        let (space, name) = buffer.split_at_mut_checked(self.name_start)?;
        let key_length = match namespace.prefix().len() {
            0 => 0,
            prefix => prefix.saturating_mul(2).saturating_add(name.len()).saturating_add(INFIXES),
        };
        let (part, keys) = space.split_at_mut_checked(space.len().checked_sub(key_length)?)?;
        let mut command = command(Layout::Standalone, name, self.kind).ok()??;
        if self.loads_script {
            command = command.with_script()?;
        }
        let command = namespace.apply(&command, keys)?;
        Some((
            resp::encode_part(command.args(), from, part).len(),
            resp::encoded_len(command.args()),
        ))
    }

    /// Takes the reply. Returns `None` if the command must be sent again, with its script.
    pub(super) fn read(
        &mut self,
        piece: Piece,
        text: &[u8],
    ) -> Result<Option<Reply>, Error<'static>> {
        match piece.kind {
            Kind::Text => self.kind.read(Answer::Text(text)).map(Some).ok_or(Error::Garbled),
            Kind::Error if ErrorReply::read(text).is_no_script() && !self.loads_script => {
                self.loads_script = true;
                Ok(None)
            }
            Kind::Error => Err(Error::server(text)),
            Kind::Other => Err(Error::Garbled),
        }
    }
}
