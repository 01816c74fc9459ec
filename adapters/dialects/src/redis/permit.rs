//! A semaphore's permit in one script: a slot, and a [shared](super::shared) grant of the name.
//!
//! It is not for a cluster, where the slots are on different nodes. A release is published on
//! the semaphore's [channel](Namespace::channel_of), like that of the slot alone.

use core::{fmt, fmt::Write as _};

use tenure_core::{
    PermitLease, PermitReply, PermitRequest, Reply, RequestKind, Role, SlotGrant, Token,
};

use super::{
    Answer, Arg, Ask as _, DialectError, ErrorReply, Layout, Namespace, Script,
    conversation::{lock_key, number, time_to_live},
    layout::position,
    namespace::write,
    queue,
};

/// Room for the suffix of a [`Role`], or for the prefix of a fair queue.
const ADDED_LEN: usize = 32;

/// A permit's request in progress. It has more keys than a [`Command`](super::Command) can hold, so
/// it passes its arguments to the caller one at a time.
#[derive(Clone, Debug)]
pub struct Conversation<'a> {
    namespace: Namespace<'a>,
    lock: &'a [u8],
    request: PermitRequest,
    verb: &'static str,
    time_to_live: Arg<'static>,
    sends_source: bool,
}

impl<'a> Conversation<'a> {
    /// Starts `request` for the semaphore `lock`. `Watch` and `Unwatch` are those of
    /// [`redis::start`](super::start).
    ///
    /// # Errors
    ///
    /// [`DialectError`] if the name is reserved, the TTL is too short, or the request is not an `Acquire`,
    /// `Renew` or `Release`.
    pub fn new(
        namespace: Namespace<'a>,
        lock: &'a [u8],
        request: PermitRequest,
    ) -> Result<Self, DialectError> {
        lock_key(lock)?;
        let (verb, time_to_live) = if let RequestKind::Acquire { term, .. } = request.kind {
            ("acquire", time_to_live(term)?)
        } else if let RequestKind::Renew { term, .. } = request.kind {
            ("renew", time_to_live(term)?)
        } else if let RequestKind::Release { .. } = request.kind {
            ("release", Arg::from(""))
        } else {
            return Err(DialectError::Unsupported);
        };
        Ok(Self { namespace, lock, request, verb, time_to_live, sends_source: false })
    }

    /// Returns the size of the buffer that [`command`](Self::command) needs.
    #[must_use]
    pub fn buffer_len(&self) -> usize {
        let name = self.lock.len().saturating_add(ADDED_LEN);
        let key = self.namespace.buffer_len_of([self.lock].into_iter()).saturating_add(ADDED_LEN);
        name.saturating_add(key)
    }

    /// Calls `arg` with the name of the command to send, and then with each of its arguments. Returns
    /// `None` if `buffer` is too short.
    pub fn command(&self, buffer: &mut [u8], arg: &mut dyn FnMut(&[u8])) -> Option<()> {
        let Self { namespace, lock, request, .. } = self;
        let acquires = matches!(request.kind, RequestKind::Acquire { .. });
        let Script { source, sha1 } = Script::PERMIT;
        let script = if self.sends_source { ["EVAL", source] } else { ["EVALSHA", sha1] };
        for part in script {
            arg(part.as_bytes());
        }
        // The slots' keys follow the lock's key, and for an acquire the four others below.
        let keys = request.count.saturating_add(if acquires { 5 } else { 1 });
        arg(Arg::number(keys.into()).as_bytes());

        arg(self.key(Role::Lock, buffer)?);
        if acquires {
            arg(self.own_key(Layout::Standalone.counter(lock), b"", buffer)?);
            arg(self.own_key(queue::key_prefix(lock), lock, buffer)?);
            arg(self.key(Role::Turnstile, buffer)?);
            arg(self.key(Role::Queue(request.limit), buffer)?);
        }
        for slot in request.slots() {
            arg(self.key(Role::Slot(slot), buffer)?);
        }

        let queue = Arg::from(if request.holds_queue { "" } else { "yield" });
        let counter = (!namespace.has_clock_tokens()).then(|| Arg::from("counter"));
        let nonce = request.kind.nonce();
        let slot_nonce = PermitLease::slot_nonce(nonce).into();
        let words = [self.verb.into(), nonce.into(), slot_nonce, self.time_to_live, queue];
        for word in words.iter().chain(&counter) {
            arg(word.as_bytes());
        }
        Some(())
    }

    /// Processes the server's reply. Returns `None` if [`command`](Self::command) must be sent again.
    #[must_use]
    pub fn next(&mut self, answer: Answer<'_>) -> Option<Result<PermitReply, DialectError>> {
        match answer {
            Answer::Text(text) => Some(self.read(text).ok_or(DialectError::Garbled)),
            Answer::Error(line) => {
                let error = ErrorReply::read(line);
                if error.is_no_script() && !self.sends_source {
                    self.sends_source = true;
                    return None;
                }
                Some(Err(DialectError::Answered(error)))
            }
            Answer::Other => Some(Err(DialectError::Garbled)),
        }
    }

    /// Parses the reply. A grant is the same as a reader's, followed by ` POSITION:TOKEN`: the
    /// slot's position among those requested, and its token.
    fn read(&self, text: &[u8]) -> Option<PermitReply> {
        let Some(colon) = position(b":", text) else {
            let reply = self.request.kind.read(Answer::Text(text))?;
            return (!matches!(reply, Reply::Granted { .. })).then(|| reply.into());
        };
        let (text, token) = text.split_at_checked(colon)?;
        let (text, slot) = text.split_at_checked(text.iter().rposition(|byte| *byte == b' ')?)?;
        let slot = SlotGrant {
            number: self.request.slots().nth(number(slot.get(1..)?)?.try_into().ok()?)?,
            token: Token::new(number(token.get(1..)?)?)?,
        };
        let reply = self.request.kind.read(Answer::Text(text))?;
        matches!(reply, Reply::Granted { .. }).then_some(PermitReply { reply, slot: Some(slot) })
    }

    fn key<'b>(&self, role: Role, mut buffer: &'b mut [u8]) -> Option<&'b [u8]> {
        let mut suffix = Suffix(Arg::from(""));
        write!(suffix, "{role}").ok()?;
        // A role's lock is named after the semaphore, with a suffix such as `~slot~0`.
        let name = write(&mut buffer, [self.lock, suffix.0.as_bytes(), b""])?;
        if self.namespace.prefix().is_empty() {
            return Some(name);
        }
        self.namespace.lock_key(name, &mut buffer)
    }

    fn own_key<'b>(
        &self,
        start: Arg<'_>,
        name: &[u8],
        mut buffer: &'b mut [u8],
    ) -> Option<&'b [u8]> {
        let key = write(&mut buffer, [start.as_bytes(), name, b""])?;
        if self.namespace.prefix().is_empty() {
            return Some(key);
        }
        self.namespace.own_key(key, &mut buffer)
    }
}

struct Suffix(Arg<'static>);

impl fmt::Write for Suffix {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        self.0 = Arg::joined(&[self.0.as_bytes(), text.as_bytes()]);
        Ok(())
    }
}
