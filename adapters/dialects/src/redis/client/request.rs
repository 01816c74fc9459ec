//! A request's deadlines and encoding.

use tenure_core::{Failure, Instant};

use super::error::UsageError;
use crate::redis::{Command, Namespace, is_reserved, resp};

/// The size of the buffer through which commands and replies pass.
pub const BUFFER: usize = 512;

/// The most bytes of a name and the prefix. A command's keys, and a name that is kept in the buffer,
/// then take at most 448 bytes, and the command is sent through the rest.
pub const LONGEST_NAME: usize = 192;

/// The length of the text between the prefix and the name in a lock's key.
pub(super) const LOCK_INFIX: usize = "__tenure:1:lock:{tttt}:".len();

/// The timing of one request. It is abandoned if it is not sent by `send_by`, or not answered by
/// `respond_by`.
#[derive(Clone, Copy)]
pub(super) struct Request {
    send_by: Instant,
    respond_by: Instant,
    /// Whether the host has been given any of its bytes.
    pub(super) is_sent: bool,
    /// Whether the server may lack the script, so that the command includes it.
    pub(super) loads_script: bool,
}

/// Checks that `name` is allowed, and that its keys fit in the buffer.
pub fn check_name(name: &[u8], namespace: Namespace<'_>) -> Result<(), UsageError> {
    if name.is_empty() || name.len().saturating_add(namespace.prefix().len()) > LONGEST_NAME {
        return Err(UsageError::NameLength);
    }
    if is_reserved(name) { Err(UsageError::ReservedName) } else { Ok(()) }
}

/// Rejects all zeros, which an unseeded generator gives. Two such clients would share a nonce.
pub fn check_entropy(entropy: [u8; 16]) -> Result<(), UsageError> {
    if entropy == [0; 16] { Err(UsageError::ZeroEntropy) } else { Ok(()) }
}

impl Request {
    pub(super) const fn new(now: Instant, respond_by: Instant) -> Self {
        // At `respond_by` the lease assumes that the request was sent, so `NotSent` must be
        // reported earlier. The last eighth of the time is therefore not used for sending.
        let lead = respond_by.as_micros().saturating_sub(now.as_micros()) / 8;
        let send_by = Instant::from_micros(respond_by.as_micros().saturating_sub(lead));
        Self { send_by, respond_by, is_sent: false, loads_script: false }
    }

    /// Returns when the request is abandoned.
    pub(super) const fn deadline(&self) -> Instant {
        if self.is_sent { self.respond_by } else { self.send_by }
    }

    /// Makes `send_by` earlier if necessary, so that at least `micros` remain for the reply.
    pub(super) fn reserve(&mut self, micros: u64) {
        let latest = self.respond_by.as_micros().saturating_sub(micros);
        self.send_by = self.send_by.min(Instant::from_micros(latest));
    }

    /// Returns the failure to report to the lease if the request is abandoned.
    pub(super) const fn unanswered(&self) -> Failure {
        if self.is_sent { Failure::Unknown } else { Failure::NotSent }
    }
}

/// Writes a command from the offset `from` to the start of `buffer`. Returns the length of that part,
/// and of the whole command.
pub(super) fn encode(args: &[&[u8]], from: usize, buffer: &mut [u8]) -> (usize, usize) {
    (resp::encode_part(args.iter(), from, buffer).len(), resp::encoded_len(args.iter()))
}

/// Like [`encode`], for a script's command.
pub(super) fn encode_script(
    command: &Command<'_>,
    from: usize,
    buffer: &mut [u8],
) -> (usize, usize) {
    let args = command.args();
    let mut slots = [&b""[..]; Command::MAX_ARGS];
    let slots = slots.get_mut(..args.len()).unwrap_or_default();
    for (slot, arg) in slots.iter_mut().zip(args) {
        *slot = arg;
    }
    encode(slots, from, buffer)
}

/// Like [`encode_script`], in a namespace. The keys are built at the end of `buffer`.
#[inline(never)] // Keeps its copy of the command off the stack while the original is built.
pub(super) fn encode_in(
    namespace: Namespace<'_>,
    command: &Command<'_>,
    from: usize,
    buffer: &mut [u8],
) -> Option<(usize, usize)> {
    let keys = command.keys().iter().map(|key| key.as_bytes().len());
    let key_length = match namespace.prefix().len() {
        0 => 0,
        prefix => keys.chain([prefix, prefix]).fold(LOCK_INFIX, usize::saturating_add),
    };
    let (part, keys) = buffer.split_at_mut_checked(buffer.len().checked_sub(key_length)?)?;
    Some(encode_script(namespace.apply(command, keys).as_ref()?, from, part))
}
