use core::{error, fmt};

use crate::Token;

/// A resource-side check that rejects an older holder's writes once a newer holder is installed.
/// This is the fencing guarantee (T2).
///
/// The guarantee makes no timing assumptions. Store the fence with the data and update both in the
/// same transaction (S17). A fence that loses its highest token provides no protection.
///
/// A new holder calls [`install`](Self::install) before its first *read*, and
/// [`admit`](Self::admit) with every write. Without `install`, the fence keeps accepting the
/// previous holder's writes until the new holder's first write (S18). Either call can lock out all
/// other clients, so allow only holders of the lease to make them.
///
/// # Examples
///
/// ```
/// use tenure_core::{Fence, Token};
///
/// let (older, newer) = (Token::new(33).unwrap(), Token::new(34).unwrap());
/// let mut fence = Fence::new();
/// fence.admit(older)?;
/// fence.install(newer)?;
/// assert_eq!(fence.admit(older).unwrap_err().to_string(), "stale token 33: 34 is installed");
/// fence.admit(newer)?;
/// # Ok::<(), tenure_core::StaleToken>(())
/// ```
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Fence {
    highest: Option<Token>,
    last_write: Option<u64>,
}

impl Fence {
    /// Creates a fence that has seen no token.
    #[must_use]
    pub const fn new() -> Self {
        Self { highest: None, last_write: None }
    }

    /// Restores a fence from the `highest` token that the resource stored. Write numbers are not
    /// restored, so the next [`admit_in_order`](Self::admit_in_order) accepts any number.
    #[must_use]
    pub const fn restored(highest: Token) -> Self {
        Self { highest: Some(highest), last_write: None }
    }

    /// Restores a fence from a stored [`highest`](Self::highest), which is `None` for a fence that
    /// had seen no token. See [`restored`](Self::restored).
    #[must_use]
    pub const fn from_highest(highest: Option<Token>) -> Self {
        Self { highest, last_write: None }
    }

    /// Returns the highest token seen. Store this value with the data.
    #[must_use]
    pub const fn highest(&self) -> Option<Token> {
        self.highest
    }

    /// Raises the fence to `token`, so that it rejects all lower tokens. Installing the same token
    /// again succeeds.
    ///
    /// # Errors
    ///
    /// Returns [`StaleToken`] if the fence has seen a higher token, which means that the caller has
    /// lost the lease.
    pub fn install(&mut self, token: Token) -> Result<(), StaleToken> {
        self.raise(token)
    }

    /// Checks a write made with `token`, and installs the token. A holder can write many times with
    /// the same token.
    ///
    /// # Errors
    ///
    /// Returns [`StaleToken`] if the fence has seen a higher token. Do not apply the write.
    pub fn admit(&mut self, token: Token) -> Result<(), StaleToken> {
        self.raise(token)
    }

    /// Checks write number `write` from the holder of `token`. Numbers must increase within a
    /// token, so the fence also rejects the holder's own duplicated and reordered writes (S19).
    ///
    /// # Errors
    ///
    /// Returns [`WriteRefused`] if the token is stale or the number is out of order. Do not apply
    /// the write.
    pub fn admit_in_order(&mut self, token: Token, write: u64) -> Result<(), WriteRefused> {
        self.raise(token)?;
        match self.last_write {
            Some(last) if write <= last => {
                Err(WriteRefused::OutOfOrder(OutOfOrder { offered: write, last }))
            }
            Some(_) | None => {
                self.last_write = Some(write);
                Ok(())
            }
        }
    }

    fn raise(&mut self, offered: Token) -> Result<(), StaleToken> {
        match self.highest {
            Some(highest) if offered < highest => return Err(StaleToken { offered, highest }),
            Some(highest) if offered == highest => {}
            Some(_) | None => *self = Self::restored(offered),
        }
        Ok(())
    }
}

/// The error for a token that is lower than one that the fence has already accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct StaleToken {
    /// The rejected token.
    pub offered: Token,
    /// The token that made `offered` stale: the highest token seen or, for a rejected read, the
    /// last writer's.
    pub highest: Token,
}

impl fmt::Display for StaleToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "stale token {}: {} is installed", self.offered, self.highest)
    }
}

impl error::Error for StaleToken {}

/// The error for a write number that is not higher than the holder's previous one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub struct OutOfOrder {
    /// The rejected write number.
    pub offered: u64,
    /// The last number admitted under this token.
    pub last: u64,
}

impl fmt::Display for OutOfOrder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "write {} after write {} of the same holder", self.offered, self.last)
    }
}

impl error::Error for OutOfOrder {}

/// The error returned by [`Fence::admit_in_order`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "defmt", derive(defmt::Format))]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum WriteRefused {
    /// The fence has seen a newer holder's token.
    Stale(StaleToken),
    /// The fence has already admitted this write, or a later one, from the same holder.
    OutOfOrder(OutOfOrder),
}

impl fmt::Display for WriteRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stale(stale) => stale.fmt(f),
            Self::OutOfOrder(order) => order.fmt(f),
        }
    }
}

impl error::Error for WriteRefused {}

impl From<StaleToken> for WriteRefused {
    fn from(stale: StaleToken) -> Self {
        Self::Stale(stale)
    }
}
