//! A subscription to the lock's channel, on the socket that also carries the requests.
//!
//! Its messages arrive as RESP3 *pushes*, between the replies. A *hint* is a wake-up: a sign that
//! the lock may be free.

use core::mem;

use tenure_core::Failure;

use super::{
    error::Error,
    handshake::Handshake,
    reader::{Kind, Piece, Reader},
    request::{LOCK_INFIX, LONGEST_NAME, encode},
    restart_check::RestartCheck,
    setup::Setup,
};
use crate::redis::{
    ErrorReply, Namespace, namespace::write, resp::Malformed, settings::SettingsIssue,
    wake::CHANNEL_INFIX,
};

/// A [`Handshake`] that is resumed for each `SUBSCRIBE` and `UNSUBSCRIBE`, and for the [`RestartCheck`],
/// so that the session times them and sends no request meanwhile.
pub(super) struct WakeUps<T> {
    pub(super) handshake: Handshake<T>,
    pub(super) restart_check: RestartCheck,
    /// Whether the lock is waiting, and should be subscribed.
    pub(super) is_wanted: bool,
    subscription: Subscription,
    /// Pushes have their own buffer, because a command may be sent in the middle of one. It fits the
    /// longest key, and so the longest channel.
    buffer: [u8; LONGEST_NAME + LOCK_INFIX],
}

/// The state of one socket. It does not keep the channel: a subscribed socket is replaced if the
/// lock's name changes.
#[derive(Default)]
struct Subscription {
    is_active: bool,
    change: Change,
    /// The reader of a partly received push, and its kind as far as that is known.
    push: Option<(Reader, Push)>,
    has_hint: bool,
}

/// The state of the command that starts or ends the subscription.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Change {
    #[default]
    Allowed,
    InFlight,
    /// The server refused it temporarily. It is sent again once the server has answered a request.
    Postponed,
    /// The server refused it permanently.
    Refused,
}

#[derive(Clone, Copy)]
enum Push {
    Release,
    Confirmation,
    Other,
}

impl<T: AsRef<[u8]>> WakeUps<T> {
    pub(super) fn new(handshake: Handshake<T>) -> Self {
        Self {
            handshake,
            restart_check: RestartCheck::new(),
            is_wanted: false,
            subscription: Subscription::default(),
            buffer: [0; LONGEST_NAME + LOCK_INFIX],
        }
    }

    /// Returns whether to send `SUBSCRIBE` or `UNSUBSCRIBE` now.
    pub(super) fn is_change_due(&self) -> bool {
        let Subscription { is_active, change, .. } = self.subscription;
        self.handshake.is_resp3 && change == Change::Allowed && is_active != self.is_wanted
    }

    pub(super) const fn is_active(&self) -> bool {
        self.subscription.is_active
    }

    pub(super) fn is_changing(&self) -> bool {
        self.subscription.change == Change::InFlight
    }

    /// Writes the `SUBSCRIBE` or `UNSUBSCRIBE` for the lock `name` into `buffer`, and returns its length.
    /// It fits into what the longest name leaves of the connection's buffer.
    #[inline(never)] // Keeps the channel off the stack while a script is encoded.
    pub(super) fn start_change(&mut self, name: &[u8], buffer: &mut [u8]) -> usize {
        self.subscription.change = Change::InFlight;

        let parts = self.handshake.options.namespace().channel_of(name);
        let mut space = [0; LONGEST_NAME + CHANNEL_INFIX.len()];
        let channel = write(&mut space.as_mut_slice(), parts).unwrap_or_default();
        let (length, _) = encode(&[self.verb(), channel], 0, buffer);
        length
    }

    /// Forgets a refused `SUBSCRIBE`, because an ACL may allow the channel of another name.
    pub(super) const fn forget_refusal(&mut self) {
        self.subscription.change = Change::Allowed;
    }

    pub(super) fn request_answered(&mut self) {
        if self.subscription.change == Change::Postponed {
            self.subscription.change = Change::Allowed;
        }
    }

    /// Returns whether the lock may have become free since the last call.
    pub(super) fn take_hint(&mut self) -> bool {
        mem::take(&mut self.subscription.has_hint) && self.is_wanted
    }

    /// Takes the next byte of a push. Returns whether it ends the command in flight.
    pub(super) fn read_push(&mut self, byte: u8, name: &[u8]) -> Result<bool, Malformed> {
        let verb = self.verb();
        let is_changing = self.is_changing();
        let namespace = self.handshake.options.namespace();
        let state = &mut self.subscription;
        let Some((reader, push)) = &mut state.push else {
            state.push = Some((Reader::in_push(), Push::Other));
            return Ok(false);
        };
        let Some(piece) = reader.push(byte, &mut self.buffer)? else { return Ok(false) };
        let text = if piece.kind == Kind::Text {
            self.buffer.get(..piece.length).unwrap_or_default()
        } else {
            &[]
        };

        // A push has three values: its kind, the channel, and the payload.
        match (piece.index, *push) {
            (1, _) if text == b"message" => *push = Push::Release,
            (1, _) if is_changing && text.eq_ignore_ascii_case(verb) => *push = Push::Confirmation,
            (2, _) if is_joined(text, namespace.channel_of(name)) => {}
            (3, Push::Release) => {
                if namespace.lock_name(text) == Some(name) {
                    state.has_hint = true;
                }
            }
            (3, Push::Confirmation) if piece.is_last => {
                // A release just before the subscription would be missed, so its start is a hint.
                let is_active = !state.is_active;
                *state = Subscription { is_active, has_hint: is_active, ..Subscription::default() };
                return Ok(true);
            }
            _ => *push = Push::Other,
        }

        if piece.is_last {
            state.push = None;
        }
        Ok(false)
    }

    const fn verb(&self) -> &'static [u8] {
        if self.subscription.is_active { b"UNSUBSCRIBE" } else { b"SUBSCRIBE" }
    }
}

impl<T: AsRef<[u8]>> Setup for WakeUps<T> {
    const ROUND_TRIPS: u64 = Handshake::<T>::ROUND_TRIPS;

    fn restart(&mut self) {
        self.handshake.restart();
        self.restart_check.reset();
        self.subscription = Subscription::default();
    }

    fn is_done(&self) -> bool {
        self.handshake.is_done() && !self.is_changing() && !self.restart_check.is_in_flight()
    }

    fn is_resumed(&self) -> bool {
        self.is_changing()
    }

    fn encode(&self, from: usize, buffer: &mut [u8]) -> (usize, usize) {
        if self.restart_check.is_in_flight() {
            return self.restart_check.encode(self.handshake.options.namespace(), from, buffer);
        }
        self.handshake.encode(from, buffer)
    }

    fn reader(&self) -> Reader {
        self.handshake.reader()
    }

    fn read(&mut self, piece: Piece, text: &[u8]) -> Result<bool, Error<'static>> {
        if self.restart_check.is_in_flight() {
            self.restart_check.read(piece, text, &self.handshake.settings)?;
            return Ok(true);
        }
        if !self.is_changing() {
            return self.handshake.read(piece, text);
        }
        self.subscription.change = match (piece.kind, ErrorReply::read(text).failure()) {
            (Kind::Error, Failure::Refused { permanent: false, .. }) => Change::Postponed,
            (Kind::Error, _) => Change::Refused,
            _ => return Err(Error::Garbled),
        };
        Ok(true)
    }

    fn is_push(&self, byte: u8) -> bool {
        self.subscription.push.is_some() || (byte == b'>' && self.handshake.wants_resp3)
    }

    fn expect_refusal(&mut self) -> bool {
        self.handshake.expect_refusal()
    }

    fn note_damage(&mut self) {
        self.handshake.note_damage();
    }

    fn password(&self) -> Option<&[u8]> {
        self.handshake.password()
    }

    fn namespace(&self) -> Option<Namespace<'_>> {
        self.handshake.namespace()
    }

    fn expects_failover(&self) -> bool {
        self.handshake.expects_failover()
    }

    fn refusal_of_acquires(&self) -> Option<SettingsIssue> {
        self.handshake.refusal_of_acquires()
    }

    fn take_warning(&mut self) -> Option<SettingsIssue> {
        self.handshake.take_warning()
    }
}

/// Returns whether `text` consists of `parts`.
fn is_joined(text: &[u8], parts: [&[u8]; 3]) -> bool {
    parts.into_iter().try_fold(text, <[u8]>::strip_prefix).is_some_and(<[u8]>::is_empty)
}
