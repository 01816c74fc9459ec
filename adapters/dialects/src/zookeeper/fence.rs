//! Fencing for data stored in ZooKeeper: rejects an older holder's write once a newer token is
//! installed.
//!
//! A fence is a node that holds the highest token in decimal, such as
//! [`/orders/fence%`](super::LockPath::fence) for the resource `orders`. It changes only through
//! `create` or a `setData` with the version that was read, so two clients cannot both pass on one
//! read. Put the fenced writes in one `multi` with the entry that [`judge`] returns.

use tenure_core::{Fence, StaleToken, Token};

use super::Text;

/// The operation on the fence node to include in the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Entry {
    /// `create` it, with these data.
    Create(Text<20>),
    /// `setData` with these data, if it still has the version that was read.
    Raise(Text<20>),
    /// `check` that it still has the version that was read.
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
    let digits = !data.is_empty() && data.iter().all(u8::is_ascii_digit);
    let highest = str::from_utf8(data).ok().filter(|_| digits).and_then(|text| text.parse().ok());
    let highest = highest.and_then(Token::new).ok_or(Refusal::NoFence)?;
    Fence::restored(highest).install(token).map_err(Refusal::Stale)?;
    Ok(if highest == token { Entry::Keep } else { Entry::Raise(raised) })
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
            panic!("let through")
        };
        assert_eq!((stale.offered, stale.highest), (token(32), token(33)));
        let highest = judge(Some(b"1"), Token::MAX);
        assert_eq!(highest, Ok(Entry::Raise(text("9223372036854775807"))));
    }

    #[test]
    fn another_node_is_not_taken_for_a_fence() {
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
