use core::fmt;

use crate::{StaleToken, Token};

/// The fencing token of a shared (read) grant.
///
/// Each reader gets its own token from the counter that writers use (S36), so a fence cannot tell
/// the two kinds apart by number. The separate type stops a reader's token from being used for a
/// write by mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ReadToken(Token);

impl ReadToken {
    /// Creates a read token, or returns `None` if `value` is 0 or above [`i64::MAX`].
    #[must_use]
    pub const fn new(value: u64) -> Option<Self> {
        match Token::new(value) {
            Some(token) => Some(Self(token)),
            None => None,
        }
    }

    /// Wraps the token of a shared grant.
    #[must_use]
    pub const fn from_grant(token: Token) -> Self {
        Self(token)
    }

    /// Returns the token as the store granted it. Never use it for a write.
    #[must_use]
    pub const fn to_grant(self) -> Token {
        self.0
    }

    /// Returns the token as a number.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0.get()
    }
}

impl fmt::Display for ReadToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// What a [`SharedFence`] remembers about readers, beside its highest token.
///
/// The note applies only while `at` equals the fence's highest token. A newer writer raises the
/// highest token, which invalidates the note without clearing it. Writers can therefore use a plain
/// [`Fence`](crate::Fence) on the same stored token, and ignore the note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[expect(clippy::exhaustive_structs, reason = "resources store and restore its fields")]
pub struct ReadNote {
    /// The fence's highest token when the note was written.
    pub at: Token,
    /// The last writer's token at that time, if there was one.
    pub written: Option<Token>,
}

/// A fence for a resource that has readers as well as writers (S37).
///
/// Once a holder is accepted, every earlier holder that conflicts with it is rejected. Readers
/// never reject each other. A reader that is never rejected has seen one unchanged state.
///
/// Store [`highest`](Self::highest) and [`note`](Self::note) with the data, and update them in the
/// same transaction. `highest` is the same number as in a [`Fence`](crate::Fence).
///
/// # Examples
///
/// ```
/// use tenure_core::{ReadToken, SharedFence, Token};
///
/// let write = |n| Token::new(n).unwrap();
/// let read = |n| ReadToken::new(n).unwrap();
/// let mut fence = SharedFence::new();
/// fence.install(write(1))?;
/// fence.install_read(read(3))?;
/// fence.install_read(read(2))?; // Readers can arrive in any order.
/// assert!(fence.admit(write(1)).is_err()); // The writer before them is rejected.
/// fence.install(write(4))?;
/// assert!(fence.admit_read(read(3)).is_err()); // So are the readers before a writer.
/// # Ok::<(), tenure_core::StaleToken>(())
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct SharedFence {
    highest: Option<Token>,
    note: Option<ReadNote>,
}

impl SharedFence {
    /// Creates a fence that has seen no token.
    #[must_use]
    pub const fn new() -> Self {
        Self { highest: None, note: None }
    }

    /// Restores a fence from its stored [`highest`](Self::highest) and [`note`](Self::note).
    #[must_use]
    pub const fn restored(highest: Option<Token>, note: Option<ReadNote>) -> Self {
        Self { highest, note }
    }

    /// Returns the highest token of any reader or writer.
    #[must_use]
    pub const fn highest(&self) -> Option<Token> {
        self.highest
    }

    /// Returns the note that the latest reader left.
    #[must_use]
    pub const fn note(&self) -> Option<ReadNote> {
        self.note
    }

    /// Installs a writer's token, so that all earlier readers and writers are rejected.
    ///
    /// # Errors
    ///
    /// Returns [`StaleToken`] if the fence has seen a later reader or writer.
    pub fn install(&mut self, token: Token) -> Result<(), StaleToken> {
        not_below(token, self.highest)?;
        self.highest = Some(token);
        Ok(())
    }

    /// Checks a write made with `token`, and installs the token.
    ///
    /// # Errors
    ///
    /// Returns [`StaleToken`] if the fence has seen a later reader or writer. Do not apply the
    /// write.
    pub fn admit(&mut self, token: Token) -> Result<(), StaleToken> {
        self.install(token)
    }

    /// Installs a reader's token, so that all earlier writers are rejected. Call it once, and
    /// commit the change, before the first read.
    ///
    /// # Errors
    ///
    /// Returns [`StaleToken`] if the fence has seen a later writer.
    pub fn install_read(&mut self, token: ReadToken) -> Result<(), StaleToken> {
        let written = self.last_writer();
        not_below(token.0, written)?;
        let at = self.highest.map_or(token.0, |highest| highest.max(token.0));
        *self = Self { highest: Some(at), note: Some(ReadNote { at, written }) };
        Ok(())
    }

    /// Checks a read made with `token`, and changes nothing. Check in the same snapshot as the
    /// read, and only after [`install_read`](Self::install_read).
    ///
    /// # Errors
    ///
    /// Returns [`StaleToken`] if the fence has seen a later writer. Discard what was read.
    pub fn admit_read(&self, token: ReadToken) -> Result<(), StaleToken> {
        not_below(token.0, self.last_writer())
    }

    fn last_writer(&self) -> Option<Token> {
        match self.note {
            Some(note) if Some(note.at) == self.highest => note.written,
            Some(_) | None => self.highest,
        }
    }
}

fn not_below(offered: Token, floor: Option<Token>) -> Result<(), StaleToken> {
    match floor {
        Some(highest) if offered < highest => Err(StaleToken { offered, highest }),
        Some(_) | None => Ok(()),
    }
}
