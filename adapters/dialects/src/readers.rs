//! The reader list: shared locks on a store that has a clock and keeps one record for each lock.
//!
//! Readers occupy the exclusive lock's record together, so every exclusive client finds the lock
//! taken (S34). To execute a request, a store does this in one atomic step:
//!
//! 1. If an exclusive holder has the record, answer `Busy` or `Gone`.
//! 2. [Decode](ReaderList::decode) the list, or start a [new](ReaderList::new) one if the record is
//!    free or has expired.
//! 3. [Apply](ReaderList::apply) the request.
//! 4. If the outcome [changed](Outcome::changed) the list, write it, and make the record expire at
//!    [`ReaderList::expires_at`]. If the list is empty, free the record and wake the waiters.
//!
//! # Format
//!
//! [`PREFIX`], then ` NONCE:TOKEN:EXPIRY` for each reader, in the order in which they joined.
//! `NONCE` is 32 lowercase hexadecimal digits. `TOKEN` and `EXPIRY` are positive decimal numbers
//! without leading zeros. Times are microseconds since the Unix epoch on the store's clock, which
//! a double holds exactly.
//!
//! # Examples
//!
//! ```
//! use core::time::Duration;
//! use tenure_core::{Nonce, Token};
//! use tenure_dialects::readers::{Outcome, ReaderList, Request};
//!
//! let nonce = Nonce::from_bytes([0xaa; 16]);
//! let term = Duration::from_secs(1);
//! let mut list = ReaderList::new(5_000_000);
//! let outcome = list.apply(Request::Acquire { nonce, term, next_token: Token::MIN });
//! assert_eq!(outcome, Outcome::Joined { token: Token::MIN });
//! assert_eq!(list.to_string(), format!("shared:1 {nonce}:1:6000000"));
//! assert_eq!(list.expires_at(), Some(6_000_000));
//! ```

use core::{error, fmt, time::Duration};

use tenure_core::{Nonce, Promise, Reply, Token};

/// The text that every encoded list starts with.
pub const PREFIX: &str = "shared:1";

/// What a lease table stores in place of a holder's nonce while readers have the lock.
pub const MARKER: Nonce = Nonce::from_bytes(*b"tenure:1:readers");

/// The most readers that one lock can have.
pub const MAX_READERS: usize = 128;

/// The longest encoded list, in bytes. Each entry has a space, a nonce of 32 digits, a colon, a
/// token of up to 19 digits, a colon and an expiry of up to 16 digits.
pub const MAX_LEN: usize = PREFIX.len() + MAX_READERS * (1 + 32 + 1 + 19 + 1 + 16);

/// The latest expiry, in the year 2255. It is the end of the range in which doubles are exact.
pub const MAX_EXPIRY: u64 = (1 << 53) - 1;

/// The readers of one lock that are unexpired at one reading of the store's clock.
///
/// `Display` encodes it.
#[derive(Clone, PartialEq, Eq)]
pub struct ReaderList {
    now: u64,
    /// The readers, followed by `None`s.
    entries: [Option<Reader>; MAX_READERS],
}

/// One reader's entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Reader {
    /// The nonce of the attempt that joined.
    pub nonce: Nonce,
    /// The reader's token. Each reader draws its own from the lock's counter (S36).
    pub token: Token,
    /// The first time at which the entry no longer counts.
    pub expires_at: u64,
}

/// An operation on a [`ReaderList`]. TTLs are rounded down to microseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Request {
    /// Joins the list. A nonce that is already listed gets its token again, and keeps its expiry.
    Acquire {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The TTL of a new entry.
        term: Duration,
        /// The next value of the lock's counter. Only [`Outcome::Joined`] uses it up.
        next_token: Token,
    },
    /// Extends the nonce's entry. Never creates or shortens one.
    Renew {
        /// The attempt's nonce.
        nonce: Nonce,
        /// The TTL, counted from now.
        term: Duration,
    },
    /// Removes the nonce's entry.
    Release {
        /// The attempt's nonce.
        nonce: Nonce,
    },
    /// Removes the entry with this token, for an operator.
    Break {
        /// The reader's token.
        token: Token,
    },
}

/// The result of a [`Request`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_enums, reason = "a store must handle every outcome")]
pub enum Outcome {
    /// The reader was added. Store `token` as the lock's counter, in the same step as the list.
    Joined {
        /// The request's `next_token`.
        token: Token,
    },
    /// The reader was in the list already.
    Listed {
        /// The token that it got when it joined.
        token: Token,
    },
    /// The list has [`MAX_READERS`] other readers.
    Full {
        /// The time until the first of them expires.
        retry_after: Duration,
    },
    /// The entry lasts for at least another TTL.
    Renewed,
    /// The entry was removed.
    Removed,
    /// There is no such entry.
    Gone,
}

/// The error for a value that is not a reader list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct MalformedList;

impl ReaderList {
    /// Creates an empty list. `now` is the store's time, in microseconds since the Unix epoch.
    #[must_use]
    pub const fn new(now: u64) -> Self {
        Self { now, entries: [None; MAX_READERS] }
    }

    /// Decodes a stored list, and drops the entries that have expired at `now`.
    ///
    /// # Errors
    ///
    /// Returns [`MalformedList`] if `stored` is not in the [format](self#format), or has more than
    /// [`MAX_READERS`] entries. Treat the lock as taken, and leave the record unchanged.
    pub fn decode(stored: &[u8], now: u64) -> Result<Self, MalformedList> {
        let mut words = stored.split(|&byte| byte == b' ');
        if words.next() != Some(PREFIX.as_bytes()) {
            return Err(MalformedList);
        }
        let mut list = Self::new(now);
        let mut free = list.entries.iter_mut();
        for word in words.by_ref().take(MAX_READERS) {
            let reader = Reader::decode(word).ok_or(MalformedList)?;
            if reader.expires_at > now {
                *free.next().ok_or(MalformedList)? = Some(reader);
            }
        }
        if words.next().is_some() {
            return Err(MalformedList);
        }
        Ok(list)
    }

    /// Executes a request. It changes no entry but the one that it names (S35).
    pub fn apply(&mut self, request: Request) -> Outcome {
        match request {
            Request::Acquire { nonce, term, next_token } => self.acquire(nonce, term, next_token),
            Request::Renew { nonce, term } => self.renew(nonce, term),
            Request::Release { nonce } => self.remove(|reader| reader.nonce == nonce),
            Request::Break { token } => self.remove(|reader| reader.token == token),
        }
    }

    /// Returns the readers, in the order in which they joined.
    pub fn readers(&self) -> impl Iterator<Item = Reader> + '_ {
        self.entries.iter().map_while(|entry| *entry)
    }

    /// Returns when the record must expire, which is when its latest entry does. `None` means that
    /// the list is empty and the lock is free.
    #[must_use]
    pub fn expires_at(&self) -> Option<u64> {
        self.readers().map(|reader| reader.expires_at).max()
    }

    /// Returns a reader's remaining TTL.
    #[must_use]
    pub const fn remaining(&self, reader: Reader) -> Duration {
        Duration::from_micros(reader.expires_at.saturating_sub(self.now))
    }

    fn acquire(&mut self, nonce: Nonce, term: Duration, next_token: Token) -> Outcome {
        let expires_at = self.after(term);
        if let Some(listed) = self.entry(nonce) {
            return Outcome::Listed { token: listed.token };
        }
        if let Some(free) = self.entries.iter_mut().find(|entry| entry.is_none()) {
            *free = Some(Reader { nonce, token: next_token, expires_at });
            return Outcome::Joined { token: next_token };
        }
        let first = self.readers().map(|reader| self.remaining(reader)).min();
        Outcome::Full { retry_after: first.unwrap_or_default() }
    }

    fn renew(&mut self, nonce: Nonce, term: Duration) -> Outcome {
        let expires_at = self.after(term);
        let Some(reader) = self.entry(nonce) else { return Outcome::Gone };
        reader.expires_at = reader.expires_at.max(expires_at);
        Outcome::Renewed
    }

    fn remove(&mut self, named: impl Fn(Reader) -> bool) -> Outcome {
        let position = self.readers().position(named);
        let Some(rest) = position.and_then(|position| self.entries.get_mut(position..)) else {
            return Outcome::Gone;
        };
        // Clear the entry and move it to the end, so that the others keep their order.
        if let Some(entry) = rest.first_mut() {
            *entry = None;
        }
        rest.rotate_left(1);
        Outcome::Removed
    }

    fn entry(&mut self, nonce: Nonce) -> Option<&mut Reader> {
        self.entries.iter_mut().flatten().find(|reader| reader.nonce == nonce)
    }

    fn after(&self, term: Duration) -> u64 {
        let term = u64::try_from(term.as_micros()).unwrap_or(u64::MAX);
        self.now.saturating_add(term).clamp(1, MAX_EXPIRY)
    }
}

impl fmt::Display for ReaderList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(PREFIX)?;
        self.readers().try_for_each(|Reader { nonce, token, expires_at }| {
            write!(f, " {:032x}:{token}:{expires_at}", u128::from_be_bytes(nonce.to_bytes()))
        })
    }
}

impl fmt::Debug for ReaderList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ReaderList({self} at {})", self.now)
    }
}

impl Reader {
    fn decode(word: &[u8]) -> Option<Self> {
        let mut fields = word.split(|&byte| byte == b':');
        let nonce = fields.next().filter(|hex| !hex.iter().any(u8::is_ascii_uppercase))?;
        let reader = Self {
            nonce: Nonce::from_hex(nonce)?,
            token: Token::new(number(fields.next()?)?)?,
            expires_at: number(fields.next()?).filter(|&time| time <= MAX_EXPIRY)?,
        };
        fields.next().is_none().then_some(reader)
    }
}

impl Outcome {
    /// Returns whether the store must write the list.
    #[must_use]
    pub const fn changed(self) -> bool {
        match self {
            Self::Joined { .. } | Self::Renewed | Self::Removed => true,
            Self::Listed { .. } | Self::Full { .. } | Self::Gone => false,
        }
    }

    /// Returns the reply for the machine, given the request's nonce and TTL. For a release, `term`
    /// is ignored.
    #[must_use]
    pub const fn reply(self, nonce: Nonce, term: Duration) -> Reply {
        let term = Duration::new(term.as_secs(), term.subsec_micros().saturating_mul(1_000));
        match self {
            Self::Joined { token } | Self::Listed { token } => {
                Reply::Granted { nonce, token, promise: Promise::Term(term) }
            }
            Self::Full { retry_after } => {
                Reply::Busy { retry_after: Some(retry_after), holder: None }
            }
            Self::Renewed => Reply::Renewed { term },
            Self::Removed => Reply::Released,
            Self::Gone => Reply::Gone,
        }
    }
}

impl fmt::Display for MalformedList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the lock's list of readers is malformed: another program may have written it")
    }
}

impl error::Error for MalformedList {}

/// Parses a positive decimal number that has no sign and no leading zero.
fn number(digits: &[u8]) -> Option<u64> {
    let [b'1'..=b'9', ..] = digits else { return None };
    core::str::from_utf8(digits).ok()?.parse().ok()
}
