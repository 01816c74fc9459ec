//! Extending and releasing a lease that another process has [detached](crate::Guard::detach).
//!
//! ```
//! # async fn example(store: tenure::Client) -> Result<(), Box<dyn std::error::Error>> {
//! use tenure::{Lock, Ticket, ticket};
//!
//! let guard = Lock::new(store.clone(), "export")?.acquire().await?;
//! let text = guard.detach().await?.expose().to_owned();
//!
//! // In any process:
//! let ticket: Ticket = text.parse()?;
//! let time_left = ticket::extend(&store, &ticket, None).await?;
//! ticket::release(&store, &ticket).await?;
//! # Ok(())
//! # }
//! ```
//!
//! Both functions retry a failed request for 5 s, and at least once. They are cancel-safe, and may
//! be called again after an error. They need a tokio runtime, unless the store is from
//! [`connect`](crate::connect).

use std::{fmt, str::FromStr, sync::Arc, time::Duration};

use tenure_core::{Detached, RequestKind, Token};
use tenure_dialects::ticket::{self as format, Scope};
use tenure_store::{
    Call, Clock as _, ErrorKind, Holder, LockName, Notices, Secret, Store, StoreError, SystemClock,
    TicketScope, Tickets,
};

#[doc(hidden)]
pub use crate::retries::Retries;
use crate::{process::thread, store_call};

/// The right to extend or release one grant of a lock, from
/// [`Guard::detach`](crate::Guard::detach).
///
/// A ticket is not a guard. Nothing renews its lease or signals a loss, and two processes with one
/// ticket would be two holders with one token, so fence every write. It is a secret: `Debug` shows
/// only the name and the token.
#[derive(Clone)]
pub struct Ticket {
    text: Secret,
    name: LockName,
    token: Token,
}

/// Makes the lease last for at least `ttl` from now, or with `None` for its own TTL. It never
/// shortens the lease, and never revives one that has ended.
///
/// Returns how long the caller can rely on the lease. That counts from when the request was sent,
/// and allows for clock drift.
///
/// # Errors
///
/// The error's kind is [`LeaseLost`](ErrorKind::LeaseLost) if the lease has ended,
/// [`InvalidArgument`](ErrorKind::InvalidArgument) if the ticket is from another store or `ttl` is
/// not between 1 ms and 365 days, and [`Unsupported`](ErrorKind::Unsupported) if the store has no
/// tickets. After any other error the lease may or may not have been extended.
pub async fn extend(
    store: &(impl Store + Clone),
    ticket: &Ticket,
    ttl: Option<Duration>,
) -> Result<Duration, StoreError> {
    extend_with(store, ticket, ttl, Retries::default()).await
}

/// Like [`extend`], with the command's options.
#[doc(hidden)]
pub async fn extend_with(
    store: &(impl Store + Clone),
    ticket: &Ticket,
    ttl: Option<Duration>,
    retries: Retries,
) -> Result<Duration, StoreError> {
    let clock = SystemClock::default();
    let ttl = ticket.read(|contents| contents.ttl(ttl));
    let ttl = ttl.ok_or_else(|| invalid("the TTL must be between 1 ms and 365 days"))?;

    let found = redeem(store, ticket, move |store, name, grant| async move {
        retries
            .request(|| async {
                let sent = clock.now();
                let remaining = supported(&*store)?.extend_grant(&name, grant, ttl).await?;
                Ok(remaining.map(|remaining| (grant, sent, remaining)))
            })
            .await
    });

    let (grant, sent, remaining) = found.await?.ok_or_else(|| {
        let text = "the ticket's lease has ended: it expired, or was released or broken";
        StoreError::refused(text).with_kind(ErrorKind::LeaseLost)
    })?;
    Ok(grant.time_left(remaining, clock.now().saturating_since(sent)))
}

/// Releases the lease, and wakes waiters. Returns `false` if the lease had already ended, so that
/// another holder may have overlapped with the work. A later holder is never affected.
///
/// # Errors
///
/// As for [`extend`], except that a lease that has ended is not an error.
pub async fn release(store: &(impl Store + Clone), ticket: &Ticket) -> Result<bool, StoreError> {
    release_with(store, ticket, Retries::default()).await
}

/// Like [`release`], with the command's options.
#[doc(hidden)]
pub async fn release_with(
    store: &(impl Store + Clone),
    ticket: &Ticket,
    retries: Retries,
) -> Result<bool, StoreError> {
    let found = redeem(store, ticket, |store, lock, grant| async move {
        let confirm = || async { supported(&*store)?.confirm_grant(&lock, grant).await };
        if !retries.request(confirm).await? {
            return Ok(None);
        }

        let request = RequestKind::Release { nonce: grant.nonce };
        let notices = Notices::new(drop);
        let call =
            Call { lock: &lock, request, time_left: Some(retries.timeout()), notices: &notices };
        retries.request(|| store.execute(call)).await.map(Some)
    });
    Ok(found.await?.is_some())
}

impl Ticket {
    /// Parses the text of a ticket, ignoring white space, quotes, `NAME=` and a comment around it.
    ///
    /// # Errors
    ///
    /// The error's kind is [`InvalidArgument`](ErrorKind::InvalidArgument), and its message does
    /// not quote the text.
    pub fn parse(text: impl AsRef<[u8]>) -> Result<Self, StoreError> {
        Self::of(&format::Ticket::parse(&mut text.as_ref().to_vec()).map_err(invalid)?)
    }

    /// Returns the text to pass to another process: ASCII letters, digits, `-` and `_`. Keep it out
    /// of logs and command lines.
    #[must_use]
    pub fn expose(&self) -> &str {
        self.text.expose()
    }

    /// Returns the name of the lock.
    #[must_use]
    pub const fn name(&self) -> &LockName {
        &self.name
    }

    /// Returns the fencing token of the grant.
    #[must_use]
    pub const fn token(&self) -> Token {
        self.token
    }

    pub(crate) fn new(
        name: &LockName,
        scope: &TicketScope,
        grant: Detached,
    ) -> Result<Self, StoreError> {
        Self::of(&format::Ticket { lock: name.as_bytes(), scope: borrowed(scope), grant })
    }

    fn of(contents: &format::Ticket<'_>) -> Result<Self, StoreError> {
        let mut text = String::new();
        contents.write(&mut |digit| text.push(digit));
        let name = LockName::new(contents.lock).map_err(invalid)?;
        Ok(Self { text: Secret::new(text), name, token: contents.grant.token })
    }

    fn read<T>(&self, read: impl FnOnce(&format::Ticket<'_>) -> T) -> T {
        let mut text = self.expose().as_bytes().to_vec();
        let contents = format::Ticket::parse(&mut text);
        read(&contents.unwrap_or_else(|_| unreachable!("`of` has written the text")))
    }
}

impl FromStr for Ticket {
    type Err = StoreError;

    fn from_str(text: &str) -> Result<Self, StoreError> {
        Self::parse(text)
    }
}

impl Holder for Ticket {
    fn lock_name(&self) -> &LockName {
        &self.name
    }

    fn token(&self) -> Token {
        self.token
    }
}

impl fmt::Debug for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Ticket")
            .field("lock", &self.name)
            .field("token", &self.token)
            .finish_non_exhaustive()
    }
}

/// Returns the store's support for tickets, or the error that refuses them.
pub(crate) fn supported(store: &dyn Store) -> Result<&dyn Tickets, StoreError> {
    store.tickets().ok_or_else(|| {
        StoreError::unsupported(
            "this store does not support tickets: use Redis (not RedLock), SQLite, or the lease \
             table of PostgreSQL, MySQL or SQL Server",
        )
    })
}

/// Checks the ticket's scope, and runs `work`, whose result is `None` if the grant is not found.
async fn redeem<T, F>(
    store: &(impl Store + Clone),
    ticket: &Ticket,
    work: impl FnOnce(Arc<dyn Store>, LockName, Detached) -> F,
) -> Result<Option<T>, StoreError>
where
    T: Send + 'static,
    F: Future<Output = Result<Option<T>, StoreError>> + Send + 'static,
{
    if store.is_closed() {
        return Err(store_call::closed());
    }

    let ours = borrowed(supported(store)?.ticket_scope());
    let other_store = |theirs: Scope<'_>, detail: &str| {
        invalid(format!(
            "the ticket is from another store ({theirs}) than this one ({ours}){detail}"
        ))
    };
    let grant = ticket.read(|contents| {
        if ours.accepts(&contents.scope) {
            Ok(contents.grant)
        } else {
            Err(other_store(contents.scope, ""))
        }
    })?;

    let work = Box::pin(work(Arc::new(store.clone()), ticket.name.clone(), grant));
    let found = if store.uses_background_thread() { thread::run(work).await? } else { work.await }?;

    ticket.read(|contents| match found {
        None if ours.is_elsewhere(&contents.scope) => Err(other_store(
            contents.scope,
            ", or else both are one server and the lease has ended",
        )),
        found => Ok(found),
    })
}

fn borrowed(TicketScope { kind, database, namespace, address }: &TicketScope) -> Scope<'_> {
    Scope { kind, database, namespace, address }
}

fn invalid(cause: impl fmt::Display) -> StoreError {
    StoreError::refused(cause.to_string()).with_kind(ErrorKind::InvalidArgument)
}
