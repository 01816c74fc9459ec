//! Fencing for data stored in ZooKeeper: rejects an older holder's write once a newer token is
//! installed.
//!
//! A fence is a node that holds the highest token in decimal, such as
//! [`/orders/fence%`](super::LockPath::fence) for the resource `orders`. It changes only through
//! `create` or a `setData` with the version that was read, so two clients cannot both pass on one
//! read. Put the fenced writes in one `multi` with the entry that [`judge`] returns.

use tenure_core::{Fence, ReadNote, ReadToken, SharedFence, StaleToken, Token};

use super::Text;

/// The operation on the fence node to include in the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Entry {
    /// `create` the node with this data.
    Create(Text<20>),
    /// `setData` with this data, if the node still has the version that was read.
    Raise(Text<20>),
    /// `check` that the node still has the version that was read.
    Keep,
}

/// Checks `token` against the fence's data, which is `None` if the node is missing.
///
/// # Errors
///
/// [`Refusal::Stale`] if a higher token was installed, or [`Refusal::NoFence`] if the node holds no
/// token.
pub fn judge(data: Option<&[u8]>, token: Token) -> Result<Entry, Refusal> {
    let raised = Text::of(format_args!("{token}"));
    let Some(data) = data else { return Ok(Entry::Create(raised)) };
    let highest = read(data).ok_or(Refusal::NoFence)?;
    Fence::restored(highest).install(token).map_err(Refusal::Stale)?;
    Ok(if highest == token { Entry::Keep } else { Entry::Raise(raised) })
}

/// Checks a reader's `token` against the data of the fence and of the readers'
/// [note](super::LockPath::read_note), so that no reader is accepted after a later writer (S37).
/// The note holds the fields of a [`ReadNote`], as `at written` or only `at`.
///
/// Returns the new data of both, or `None` if the token is installed already. To install it, write
/// both in one `multi`, with the versions that were read.
///
/// # Errors
///
/// [`Refusal::Stale`] if a later writer was installed, or [`Refusal::NoFence`] if the fence holds
/// no token.
pub fn judge_read(
    fence: Option<&[u8]>,
    note: Option<&[u8]>,
    token: ReadToken,
) -> Result<Option<[Text<40>; 2]>, Refusal> {
    let highest = fence.map(|data| read(data).ok_or(Refusal::NoFence)).transpose()?;
    let mut state = SharedFence::restored(highest, note.and_then(read_note));
    state.install_read(token).map_err(Refusal::Stale)?;

    let Some(ReadNote { at, written }) = state.note() else { return Ok(None) };
    if Some(at) == highest {
        return Ok(None);
    }

    let fence = Text::of(format_args!("{at}"));
    let note = written.map_or(fence, |written| Text::of(format_args!("{at} {written}")));
    Ok(Some([fence, note]))
}

/// Parses a token in decimal.
fn read(data: &[u8]) -> Option<Token> {
    if data.is_empty() || !data.iter().all(u8::is_ascii_digit) {
        return None;
    }
    Token::new(str::from_utf8(data).ok()?.parse().ok()?)
}

/// Parses the readers' note. A damaged note is ignored, which only makes the fence stricter.
fn read_note(data: &[u8]) -> Option<ReadNote> {
    let mut fields = data.splitn(2, |&byte| byte == b' ');
    let at = read(fields.next()?)?;
    let written = match fields.next() {
        Some(field) => Some(read(field)?),
        None => None,
    };
    Some(ReadNote { at, written })
}

/// The reason why a fence rejects a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Refusal {
    /// A newer token was installed.
    Stale(StaleToken),
    /// The node holds no token.
    NoFence,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(number: u64) -> Token {
        Token::new(number).unwrap()
    }

    #[test]
    fn a_fence_rises_and_never_falls() {
        let text = |text: &str| Text::of(format_args!("{text}"));
        assert_eq!(judge(None, token(33)), Ok(Entry::Create(text("33"))));
        assert_eq!(judge(Some(b"33"), token(33)), Ok(Entry::Keep));
        assert_eq!(judge(Some(b"33"), token(34)), Ok(Entry::Raise(text("34"))));
        let Err(Refusal::Stale(stale)) = judge(Some(b"33"), token(32)) else {
            panic!("a stale token was admitted")
        };
        assert_eq!((stale.offered, stale.highest), (token(32), token(33)));
        let highest = judge(Some(b"1"), Token::MAX);
        assert_eq!(highest, Ok(Entry::Raise(text("9223372036854775807"))));
    }

    #[test]
    fn node_without_a_token_is_rejected() {
        for data in
            [&b""[..], b"0", b"-1", b"+1", b" 1", b"1\n", b"9223372036854775808", b"\xff", b"{}"]
        {
            assert_eq!(
                judge(Some(data), token(1)),
                Err(Refusal::NoFence),
                "{}",
                data.escape_ascii()
            );
        }
    }
}
