//! Shared leases: the [reader list](crate::readers) in the column `readers` of the lease table.
//!
//! To execute a request, send [`Operation::read`], pass its row to [`Operation::decide`], and send
//! the write that it returns, if any. A write whose last insert ID is 0 has changed nothing,
//! because the row is no longer as it was read: start again.
//!
//! Most writes compare and edit only the reader's own entry. Readers therefore do not collide, and
//! one with a slow link is not starved by others that keep changing the list. The whole list is
//! compared and replaced only to drop expired entries, and to remove the entry that determines the
//! row's expiry.

use core::{
    fmt::{self, Write as _},
    time::Duration,
};

use tenure_core::{Reply, RequestKind, Token};

use crate::{
    readers::{MARKER, MAX_LEN, Outcome, PREFIX, Reader, ReaderList, Request},
    sql::{Cell, DialectError, Key, Param, Statement, lease::token, micros},
};

const READ: &str = include_str!("shared_read.sql");
const CREATE: &str = include_str!("shared_create.sql");
const JOIN: &str = include_str!("shared_join.sql");
const RENEW: &str = include_str!("shared_renew.sql");
const LEAVE: &str = include_str!("shared_leave.sql");
const REPLACE: &str = include_str!("shared_replace.sql");

/// One request on a lock's reader list.
#[derive(Clone, Copy, Debug)]
pub struct Operation<'a> {
    lock: &'a [u8],
    key: Key,
    request: Request,
}

/// What an [`Operation`] does with the row that it has read.
#[derive(Debug)]
#[non_exhaustive]
pub struct Decision<'a> {
    /// The statement that must succeed for the reply to count.
    pub write: Option<Statement<'a>>,
    /// The remaining TTL of the reader that the write removes.
    pub removed: Option<Duration>,
    reply: Reply,
    /// Whether the write draws the reader's token.
    joins: bool,
}

/// Space for the text that a write sends.
#[derive(Clone, Debug)]
pub struct Buffer([u8; MAX_LEN]);

impl<'a> Operation<'a> {
    /// Creates the operation for a state machine's request.
    ///
    /// # Errors
    ///
    /// The name or the TTL is out of range, or the lease table does not support the request.
    pub fn new(lock: &'a [u8], request: RequestKind) -> Result<Self, DialectError> {
        let request = match request {
            RequestKind::Acquire { nonce, term, block: false } => {
                micros(term)?;
                Request::Acquire { nonce, term, next_token: Token::MIN }
            }
            RequestKind::Renew { nonce, term } => {
                micros(term)?;
                Request::Renew { nonce, term }
            }
            RequestKind::Release { nonce } => Request::Release { nonce },
            RequestKind::Acquire { block: true, .. }
            | RequestKind::Enqueue { .. }
            | RequestKind::Claim { .. }
            | RequestKind::Disconnect { .. }
            | RequestKind::Watch { .. }
            | RequestKind::Unwatch { .. }
            | _ => return Err(DialectError::Unsupported),
        };
        Ok(Self { lock, key: Key::checked(lock)?, request })
    }

    /// Creates the operation that removes the reader with `token`.
    #[must_use]
    pub fn break_reader(lock: &'a [u8], token: Token) -> Self {
        Self { lock, key: Key::of(lock), request: Request::Break { token } }
    }

    /// Returns the statement that reads the lock. It always selects one row.
    #[must_use]
    pub fn read(&self) -> Statement<'static> {
        Statement::new(READ, [self.key.into()])
    }

    /// Applies the request to the `row` that [`read`](Self::read) selected.
    ///
    /// # Errors
    ///
    /// [`DialectError::Garbled`] if the row is malformed, or the lock's tokens are used up.
    pub fn decide<'b>(
        &self,
        row: &[Cell<'b>],
        buffer: &'b mut Buffer,
    ) -> Result<Decision<'b>, DialectError>
    where
        'a: 'b,
    {
        let row = Row::read(row).ok_or(DialectError::Garbled)?;
        let unwritten = |reply| Ok(Decision { write: None, removed: None, reply, joins: false });
        // A row without a readable list counts as held exclusively.
        let Some(before) = row.list() else {
            let retry_after = Some(Duration::from_micros(row.expires_at.saturating_sub(row.now)));
            let acquires = matches!(self.request, Request::Acquire { .. });
            return unwritten(if acquires {
                Reply::Busy { retry_after, holder: row.token }
            } else {
                Reply::Gone
            });
        };

        // Apply the request to a copy of the list.
        let mut request = self.request;
        if let Request::Acquire { next_token, .. } = &mut request {
            *next_token = row.next_token().ok_or(DialectError::Garbled)?;
        }
        let mut after = before.clone();
        let outcome = after.apply(request);
        let reply = match request {
            Request::Acquire { nonce, term, .. } | Request::Renew { nonce, term } => {
                outcome.reply(nonce, term)
            }
            Request::Release { .. } | Request::Break { .. } => {
                outcome.reply(MARKER, Duration::ZERO)
            }
        };

        // Choose the write from the change to this reader's own entry.
        let old = self.own_entry(&before);
        let new = self.own_entry(&after);
        if !outcome.changed() {
            let (Some(own), Reply::Granted { .. }) = (old, reply) else { return unwritten(reply) };
            // A repeated acquire still changes the row, as in the exclusive case, so that the
            // server waits for the disk before it replies.
            let entry = Cursor::new(buffer).entry(own).ok_or(DialectError::Garbled)?;
            let key = self.key.into();
            let later = time(row.expires_at.saturating_add(1));
            let write =
                Statement::new(RENEW, [entry, entry, later, key, entry, time(own.expires_at)]);
            return Ok(Decision { write: Some(write), removed: None, reply, joins: false });
        }

        let removed = match old {
            Some(old) if outcome == Outcome::Removed => Some(before.remaining(old)),
            _ => None,
        };
        let write = self.write(&row, old, new, &after, Cursor::new(buffer));
        Ok(Decision {
            write: Some(write.ok_or(DialectError::Garbled)?),
            removed,
            reply,
            joins: old.is_none(),
        })
    }

    fn own_entry(&self, list: &ReaderList) -> Option<Reader> {
        list.readers().find(|reader| match self.request {
            Request::Acquire { nonce, .. }
            | Request::Renew { nonce, .. }
            | Request::Release { nonce } => reader.nonce == nonce,
            Request::Break { token } => reader.token == token,
        })
    }

    /// Chooses the statement that changes the reader's own entry from `old` to `new`.
    fn write<'b>(
        &self,
        row: &Row<'b>,
        old: Option<Reader>,
        new: Option<Reader>,
        after: &ReaderList,
        mut text: Cursor<'b>,
    ) -> Option<Statement<'b>>
    where
        'a: 'b,
    {
        let key = self.key.into();
        Some(match (row.token, old, new) {
            // The lock has no row yet.
            (None, _, Some(new)) => {
                let list = text.put(format_args!("{after}"))?;
                let token = new.token.into();
                let values = [key, self.lock.into(), token, time(new.expires_at), list, token];
                Statement::new(CREATE, values)
            }
            // The server draws the token, which goes between these two parts of the entry.
            (_, None, Some(new)) if row.stored_readers() < after.readers().count() => {
                let head = text.put(format_args!(" {}:", new.nonce))?;
                let tail = text.put(format_args!(":{}", new.expires_at))?;
                Statement::new(JOIN, [head, tail, time(new.expires_at), key, head])
            }
            (_, Some(old), Some(new)) => {
                let from = text.entry(old)?;
                let to = text.entry(new)?;
                let values = [from, to, time(new.expires_at), key, from, time(old.expires_at)];
                Statement::new(RENEW, values)
            }
            // Another reader expires later, so the row's expiry stays as it is.
            (_, Some(old), None)
                if after.expires_at().is_some_and(|last| last > old.expires_at) =>
            {
                let entry = text.entry(old)?;
                Statement::new(LEAVE, [entry, key, entry, time(old.expires_at)])
            }
            // Any other change replaces the whole list.
            (counter, ..) => {
                let counter = counter?;
                let expiry = time(after.expires_at().unwrap_or(0));
                let next = new.map_or(counter, |new| new.token).into();
                let list = text.put(format_args!("{after}"))?;
                let stored = row.readers?.into();
                Statement::new(REPLACE, [next, expiry, expiry, list, key, counter.into(), stored])
            }
        })
    }
}

impl Decision<'_> {
    /// Returns the reply. `written` is the write's last insert ID, or `None` if that was 0 or there
    /// is no write. Returns `None` if the operation must start again.
    #[must_use]
    pub fn reply(&self, written: Option<Token>) -> Option<Reply> {
        if self.write.is_none() {
            return Some(self.reply);
        }
        let token = written?;
        if self.joins
            && let Reply::Granted { nonce, promise, .. } = self.reply
        {
            return Some(Reply::Granted { nonce, token, promise });
        }
        Some(self.reply)
    }
}

impl Default for Buffer {
    fn default() -> Self {
        Self([0; MAX_LEN])
    }
}

/// A lock's row, with times in microseconds since the epoch.
struct Row<'v> {
    now: u64,
    /// `None` if the lock has no row.
    token: Option<Token>,
    expires_at: u64,
    /// The stored list, if readers hold the lock.
    readers: Option<&'v [u8]>,
    floor: Token,
}

impl<'v> Row<'v> {
    fn read(cells: &[Cell<'v>]) -> Option<Self> {
        let &[now, counter, expires_at, nonce, readers, floor] = cells else { return None };
        let now = u64::try_from(now.integer()?).ok()?;
        let (counter, expires_at) = match counter {
            Cell::Null => (None, 0),
            Cell::Integer(_) | Cell::Text(_) => {
                (Some(token(counter)?), u64::try_from(expires_at.integer()?).unwrap_or(0))
            }
        };
        let shared = expires_at > now && nonce == Cell::Text(&MARKER.to_bytes());
        let readers = if shared { readers.text() } else { None };
        Some(Self { now, token: counter, expires_at, readers, floor: token(floor)? })
    }

    /// Returns `None` if a writer has the lock, or the list is malformed.
    fn list(&self) -> Option<ReaderList> {
        let stored = if self.expires_at > self.now { self.readers? } else { PREFIX.as_bytes() };
        ReaderList::decode(stored, self.now).ok()
    }

    /// Counts the stored entries, including expired ones.
    fn stored_readers(&self) -> usize {
        self.readers.unwrap_or_default().split(|&byte| byte == b' ').skip(1).count()
    }

    fn next_token(&self) -> Option<Token> {
        let lowest = match self.token {
            Some(last) => last.get().checked_add(1)?,
            None => self.floor.get(),
        };
        Token::new(lowest.max(self.now))
    }
}

/// Writes texts into a [`Buffer`], one after the other.
struct Cursor<'b> {
    free: &'b mut [u8],
    len: usize,
}

impl<'b> Cursor<'b> {
    const fn new(buffer: &'b mut Buffer) -> Self {
        Self { free: &mut buffer.0, len: 0 }
    }

    fn put(&mut self, text: fmt::Arguments<'_>) -> Option<Param<'b>> {
        self.write_fmt(text).ok()?;
        let (written, free) = core::mem::take(&mut self.free).split_at_mut_checked(self.len)?;
        *self = Self { free, len: 0 };
        Some(Param::Bytes(written))
    }

    fn entry(&mut self, Reader { nonce, token, expires_at }: Reader) -> Option<Param<'b>> {
        self.put(format_args!(" {nonce}:{token}:{expires_at}"))
    }
}

impl fmt::Write for Cursor<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let end = self.len.saturating_add(text.len());
        self.free.get_mut(self.len..end).ok_or(fmt::Error)?.copy_from_slice(text.as_bytes());
        self.len = end;
        Ok(())
    }
}

const fn time<'a>(micros: u64) -> Param<'a> {
    Param::Integer(micros.cast_signed())
}
