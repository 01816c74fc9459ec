use super::{
    error::Error,
    reader::{Piece, Reader},
};
use crate::redis::{Namespace, settings::SettingsIssue};

/// The commands that a [`Session`](super::session::Session) sends on a new socket, and the options
/// that apply afterwards. The default methods send nothing.
///
/// It is a trait so that firmware links only the setup that it uses.
pub trait Setup {
    /// A request that waited for the setup is sent only if it still has time for this many round
    /// trips, because the socket is closed if a sent request times out. After such a timeout, the
    /// next request needs time for at least one round trip.
    const ROUND_TRIPS: u64 = 0;

    /// Whether a socket may be logged in as the wrong user, so that a new one can cure a missing permission.
    const MAY_LOSE_LOGIN: bool = false;

    /// Starts again for a new socket.
    fn restart(&mut self) {}

    /// Returns whether the socket is ready for requests.
    fn is_done(&self) -> bool {
        true
    }

    /// Returns whether the current command was started after the socket had been ready.
    fn is_resumed(&self) -> bool {
        false
    }

    /// Writes the current pipeline from the offset `from`. Returns the length of that part, and of
    /// the whole pipeline.
    fn encode(&self, _from: usize, _buffer: &mut [u8]) -> (usize, usize) {
        (0, 0)
    }

    /// Like [`encode`](Self::encode), for the login alone.
    fn encode_login(&self, _from: usize, _buffer: &mut [u8]) -> (usize, usize) {
        (0, 0)
    }

    /// Returns whether `byte`, which is not inside a reply, belongs to a pushed message.
    fn is_push(&self, _byte: u8) -> bool {
        false
    }

    /// Returns a reader for the next reply.
    fn reader(&self) -> Reader {
        Reader::new(false)
    }

    /// Takes a piece of a reply, and returns whether the whole pipeline has been answered.
    fn read(&mut self, _piece: Piece, _text: &[u8]) -> Result<bool, Error<'static>> {
        Err(Error::Garbled)
    }

    /// Records that a reply was garbled, or stopped part-way.
    fn note_damage(&mut self) {}

    /// Prepares to read an error that the server sends without a request. Returns `false` if no
    /// such error is possible now.
    fn expect_refusal(&mut self) -> bool {
        false
    }

    /// Returns the password if the first command is a login.
    fn password(&self) -> Option<&[u8]> {
        None
    }

    /// Returns the namespace of the requests.
    fn namespace(&self) -> Option<Namespace<'_>> {
        None
    }

    /// Returns whether finding a replica means that a failover is in progress, rather than that the
    /// address is wrong.
    fn expects_failover(&self) -> bool {
        false
    }

    /// Returns the reason to send no acquire on this socket, although other requests may be sent.
    fn refusal_of_acquires(&self) -> Option<SettingsIssue> {
        None
    }

    /// Returns the next warning that has not been reported.
    fn take_warning(&mut self) -> Option<SettingsIssue> {
        None
    }
}

/// A setup that sends nothing: no login, database, self-check or prefix.
#[expect(clippy::exhaustive_structs, reason = "it has no options")]
pub struct Bare;

impl Setup for Bare {}
