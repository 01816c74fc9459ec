//! The input format of the dialect targets: a line of choices, then one response on each line. It
//! keeps the seed inputs readable.

use std::time::Duration;

use tenure_core::{Nonce, Reply, RequestKind};

pub(crate) const LOCK: &[u8] = b"nightly";
pub(crate) const NONCE: Nonce = Nonce::from_bytes([7; 16]);
pub(crate) const TTL: Duration = Duration::from_secs(30);

/// How many empty responses an operation may read before it counts as endless.
const MAX_UNANSWERED: u8 = 20;

/// A fuzz input, read as choices and responses. It is unrelated to the Lua scripts of Redis.
pub(crate) struct Script<'a> {
    choices: &'a [u8],
    responses: Box<dyn Iterator<Item = &'a [u8]> + 'a>,
    /// Requests that were sent after the last response.
    unanswered: u8,
}

impl<'a> Script<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        let mut lines = bytes.split(|&byte| byte == b'\n');
        Self {
            choices: lines.next().unwrap_or_default(),
            responses: Box::new(lines),
            unanswered: 0,
        }
    }

    /// Returns a number below `bound`. The letter `a` chooses 0, `b` 1, and so on.
    pub(crate) fn choose(&mut self, bound: u8) -> u8 {
        let (choice, rest) = self.choices.split_first().unwrap_or((&b'a', &[]));
        self.choices = rest;
        choice.wrapping_sub(b'a') % bound
    }

    /// Returns the lock request that the next choice selects.
    pub(crate) fn request(&mut self) -> RequestKind {
        let nonce = NONCE;
        let ttl = TTL;
        [
            RequestKind::Acquire { nonce, term: ttl, block: false },
            RequestKind::Renew { nonce, term: ttl },
            RequestKind::Release { nonce },
            RequestKind::Enqueue { nonce, term: ttl },
            RequestKind::Claim { nonce, term: ttl },
            RequestKind::Watch { nonce },
        ][usize::from(self.choose(6))]
    }

    /// Returns the next response. After the last one it returns empty responses, and the operation
    /// must then end soon.
    pub(crate) fn response(&mut self) -> &'a [u8] {
        self.responses.next().unwrap_or_else(|| {
            self.unanswered += 1;
            assert!(self.unanswered < MAX_UNANSWERED, "the operation does not end");
            b""
        })
    }

    /// Returns up to `count` further responses.
    pub(crate) fn rows(&mut self, count: u8) -> impl Iterator<Item = &'a [u8]> {
        self.responses.by_ref().take(count.into())
    }

    /// Returns the next response as HTTP: `STATUS|HEADER|HEADER|…|BODY`.
    pub(crate) fn http_response(&mut self) -> (u16, String, String) {
        let line = String::from_utf8_lossy(self.response());
        let (status, rest) = line.split_once('|').unwrap_or((&line, ""));
        let (headers, body) = rest.rsplit_once('|').unwrap_or((rest, ""));
        (status.parse().unwrap_or(0), headers.replace('|', "\n"), body.to_owned())
    }
}

/// Returns whether `request` may free a grant. Only a release may. Any other request can arrive
/// late, after its nonce has been granted the lock, and must not free that grant (S47).
pub(crate) const fn may_free(request: RequestKind) -> bool {
    matches!(request, RequestKind::Release { .. })
}

/// Checks that `reply` is one that `request` can have, and that a grant is for its nonce.
pub(crate) fn check_reply(request: RequestKind, reply: Reply) {
    use RequestKind::{Acquire, Claim, Enqueue, Release, Renew, Watch};
    let fits = match reply {
        Reply::Granted { nonce, .. } => {
            nonce == NONCE && matches!(request, Acquire { .. } | Enqueue { .. } | Claim { .. })
        }
        Reply::Renewed { .. } => matches!(request, Renew { .. }),
        Reply::Released => matches!(request, Release { .. }),
        Reply::Busy { .. } => matches!(request, Acquire { .. }),
        Reply::Watching => matches!(request, Watch { .. }),
        _ => true,
    };
    assert!(fits, "{reply:?} for {request:?}");
}
