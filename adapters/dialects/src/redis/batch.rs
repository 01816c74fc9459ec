//! Batched acquires and releases on a single server: one script, with a separate result for each.
//!
//! Send a batch only on a connection whose self-check has shown
//! [a single server](super::settings::Settings::is_single_server). Behind a sharding proxy, the
//! script would run on the shard of the token counter, and grant locks that are held on another
//! shard.

use tenure_core::{RequestKind, Seniority};

use super::{
    Answer, Arg, ErrorReply, Namespace, Script,
    conversation::time_to_live,
    fallback::Unavailable,
    is_reserved,
    layout::{COUNTER, position},
    reservation,
};

/// The most requests in a batch. The server runs one batch while the client prepares the next.
pub const MOST: usize = 32;

/// Returns the source of the script.
#[must_use]
#[inline(never)] // Keeps the text near the scripts whose parts it repeats, where it compresses.
pub const fn source() -> &'static str {
    Script::BATCH.source
}

/// Returns whether `request` can be part of a batch.
#[must_use]
pub fn accepts(lock: &[u8], request: RequestKind) -> bool {
    !is_reserved(lock) && ttl(request).is_some()
}

/// Passes the command's name and each argument to `arg`, as parts to be joined. [`accepts`] must be true
/// of every request.
pub fn write<'a>(
    namespace: &Namespace<'_>,
    requests: impl ExactSizeIterator<Item = (&'a [u8], RequestKind)> + Clone,
    mut arg: impl FnMut(&[Arg<'_>]),
) {
    let prefix = Arg::borrowed(namespace.prefix());
    // The script and its keys: the counter, and one key for each lock.
    arg(&["EVALSHA".into()]);
    arg(&[Script::BATCH.sha1.into()]);
    arg(&[Arg::number(requests.len().saturating_add(1) as u64)]);
    arg(&[prefix, COUNTER.into()]);
    for (lock, _) in requests.clone() {
        arg(&namespace.key_of(lock));
    }

    // Its arguments: the kind of tokens, and a nonce and a TTL for each request.
    arg(&[if namespace.has_clock_tokens() { "clock" } else { "counter" }.into()]);
    for (_, request) in requests {
        arg(&[request.nonce().into()]);
        arg(ttl(request).as_slice());
    }
}

/// Returns the argument for one request's seniority. To make a batch respect reservations, add one for
/// each request after those of [`write()`].
#[must_use]
pub fn seniority_arg(seniority: Option<Seniority>) -> Arg<'static> {
    seniority.map_or_else(|| "".into(), reservation::encode)
}

/// The outcome of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(clippy::exhaustive_enums, reason = "a driver must know every outcome")]
pub enum Outcome<'v> {
    /// It ran, and this is the text for [`replies`].
    Ran(&'v [u8]),
    /// It did not run. Send each request alone, which also gives the reason.
    Refused,
    /// As `Refused`, and the script must be loaded for the next batch.
    NotLoaded,
    /// As `Refused`, and this server runs no batches.
    Unsupported,
    /// Scripts are not rolled back, so any of the requests may have been executed.
    Unknown,
}

/// Reads the reply to a batch of `count` requests.
#[must_use]
pub fn read(answer: Answer<'_>, count: usize) -> Outcome<'_> {
    match answer {
        Answer::Text(text) if replies(text).count() == count => Outcome::Ran(text),
        // An error that contains `user_script` came from the running script, which may have
        // written.
        Answer::Error(line) if position(b"user_script", line).is_none() => {
            match ErrorReply::read(line).code() {
                "NOSCRIPT" => Outcome::NotLoaded,
                "NOPERM" | "NOAUTH" | "LOADING" | "BUSY" | "MASTERDOWN" => Outcome::Refused,
                "CROSSSLOT" | "MOVED" | "ASK" | "TRYAGAIN" | "CLUSTERDOWN" => Outcome::Unsupported,
                _ if Unavailable::read(line) == Some(Unavailable::EvalSha) => Outcome::Unsupported,
                _ => Outcome::Unknown,
            }
        }
        Answer::Text(_) | Answer::Error(_) | Answer::Other => Outcome::Unknown,
    }
}

/// Returns the reply to each request. `None` means that it failed before its decisive write: send it
/// alone to get the reason.
pub fn replies(text: &[u8]) -> impl Iterator<Item = Option<Answer<'_>>> {
    text.split(|byte| *byte == b',').map(|reply| (!reply.is_empty()).then_some(Answer::Text(reply)))
}

/// Returns the TTL argument of an acquire, or 0 for a release. Any other request gives `None`.
fn ttl(request: RequestKind) -> Option<Arg<'static>> {
    if let RequestKind::Acquire { term, .. } = request {
        return time_to_live(term).ok();
    }
    matches!(request, RequestKind::Release { .. }).then(|| "0".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refusal_before_the_script_shows_that_nothing_ran() {
        for (line, outcome) in [
            ("NOPERM this user has no permissions to access one of the keys", Outcome::Refused),
            ("CROSSSLOT Keys in request don't hash to the same slot", Outcome::Unsupported),
            ("ERR unknown command 'EVALSHA'", Outcome::Unsupported),
            ("NOSCRIPT No matching script.", Outcome::NotLoaded),
            ("NOPERM denied script: 1f, on @user_script:9.", Outcome::Unknown),
            ("OOM command not allowed", Outcome::Unknown),
        ] {
            assert_eq!(read(Answer::Error(line.as_bytes()), 2), outcome, "{line}");
        }
        assert_eq!(read(Answer::Text(b"gone,"), 2), Outcome::Ran(b"gone,"));
        assert_eq!(read(Answer::Text(b"gone"), 2), Outcome::Unknown);
    }
}
